// Package nameserver answers the application's questions to DNS. Names of the mesh get the addresses at which the sidecar has listeners for
// them; every other question goes to the machine's nameservers, and their answer comes back.
//
// A known name without an address of the asked family gets an empty answer and not NXDOMAIN, because clients ask for both families at once
// and give up on NXDOMAIN.
package nameserver
