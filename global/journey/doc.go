// Package journey follows one request through the mesh without sending it.
//
// Nothing here knows what a policy means. The resources that proxies get are read by the sidecar's own decoder and asked by
// the sidecar's own matchers, so that the answer cannot drift away from what proxies do:
//
//	the caller's listener -> route -> filters -> translate.Assign -> gateway -> the rules of each endpoint's sidecar
//
// What only a running proxy knows is left out: ejected endpoints, full pools, hashes, and the application's own answer. Pure.
package journey
