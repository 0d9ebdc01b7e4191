// Package consumer is the state machine of the consumer group protocol (KIP-848),
// including the online migration from and to the classic protocol of package group.
//
// This package is for the built-in coordinators, and for authors of a coordinator that runs the
// state machines itself.
//
// A [Group] takes the time and a request and returns the response. It has no clock,
// lock or goroutine, so the same input always gives the same output. The caller
// makes one call at a time, with times that never go back. The scenario files in
// testdata show the rules at work.
//
// # Epochs
//
// The group epoch grows when a member joins or leaves, or when a subscription or a
// subscribed topic changes. An assignor then computes a target assignment, whose
// epoch is that group epoch. Each member moves to its target on its own heartbeats:
//
//  1. The member is told to revoke the partitions that are not in its target. It
//     keeps its epoch.
//  2. The member confirms that. The partitions become free, and the member gets the
//     assignment's epoch.
//  3. The member gets each partition of its target as soon as it is free.
//
// The group records a partition's current owner in a single field, so a partition never has two owners.
//
// # Patterns
//
// A member may subscribe with a regular expression, its pattern. Each member matches the pattern against the topics in
// its own heartbeat. When one of them finds that the result has changed, the group waits for the others to match again
// too, which is called a rematch. A target assignment that has to leave out some of the assignor's choices during a
// rematch is provisional; see rematch.go.
//
// # Cost
//
// A heartbeat that changes nothing takes constant time. One that changes a member's
// assignment takes time in proportion to that member's partitions. Only three
// operations visit the whole group: computing a target assignment, a match of a pattern
// whose topics are changing, and the check for expired members, which runs once per
// session timeout.
//
// # Migration
//
// A classic group becomes a consumer group when the first member joins with
// ConsumerGroupHeartbeat. Its classic members stay: the group responds to their
// JoinGroup and SyncGroup requests at once, with the member epoch as the generation
// and the assignor's result as the assignment. When only classic members are left,
// the group becomes a classic group again.
package consumer
