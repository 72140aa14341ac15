// Package pods tests interception: unchanged programs run in network namespaces, one for each pod, in two clusters. The whole test has a
// network of its own, which leads nowhere.
package pods
