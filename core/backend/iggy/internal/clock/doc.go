// Package clock relates the Iggy server's clock to the gateway's.
//
// Iggy stamps messages with its own time, and has no request that returns it. The journal's owner
// writes every few seconds, so the last message of the journal shows what Iggy's clock read a
// moment ago. Every comparison of an append time with the gateway's time goes through Clock.ServerAhead.
//
// The gateway allows for any difference from Iggy's clock, and doctor reports one above 5 s. Setting Iggy's
// clock back can pause retention and compaction until it has caught up. If the nodes of a cluster disagree,
// lookups by time can miss records, and records can expire early after a restart of the gateway. A lookup by
// time can also miss a native message that is dated more than 10 s in the future.
package clock
