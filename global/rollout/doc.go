// Package rollout decides how policies come into force wave by wave, and whether a wave fares well enough to go on.
//
//	waves file -> Plan -> Begin -> mesh.Stage in raft -> Watch: load reports against those from before -> Begin the next, or halt
//
// What must outlive a leader is in the stage: the plan, the wave, and the figures from before the wave. Every replica watches by
// its own clock, so a new leader goes on where the old one was; a replica that has just started watches the wave for its whole
// time. Pure: package policies proposes what is decided here.
package rollout
