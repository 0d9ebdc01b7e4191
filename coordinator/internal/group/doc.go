// Package group is the state machine of one classic consumer group. It implements JoinGroup,
// SyncGroup, Heartbeat, LeaveGroup and the membership check of OffsetCommit, and provides the
// data for DescribeGroups and ListGroups.
//
// This package is for the built-in coordinators, and for authors of a coordinator that runs the
// state machines itself.
//
// # Contract
//
// A [Group] takes the time and an [Event] and returns [Effect] values, which are the responses
// to calls. It has no clock, lock, goroutine, randomness or wire types, so the same state and
// input always give the same output. Its tests are scenario files.
//
//	effects := g.Step(now, group.Heartbeat{Call: 7, Request: r})
//
// The caller must:
//
//   - Make one step (a call of Step or Tick) at a time, with times that never go back.
//   - Give each event a [Call] number that no outstanding call of the group has.
//   - Call [Group.Tick] at the time that [Group.Next] returns, as long as any request is waiting
//     (see [Group.Parked]). That is how a waiting member learns that another one has died.
//   - Send [Disconnect] for a call whose client has stopped waiting.
//
// Every event except Disconnect and [SaveFailed] gets exactly one Effect with its Call number.
// Usually the same step returns it. A Join or Sync that must wait for other members is "parked",
// and gets its Effect from a later step. There are no Go errors: a failure is a [coordinator.Code].
//
// # Absent groups
//
// A group that does not exist is the same as an empty one. A fresh group from [New] responds
// as Kafka does for an unknown group, and the caller should discard a group if
// [Group.Empty] is true after a step. [NewPersistent] creates a persistent group, which outlives its
// members.
//
// # Lifecycle
//
//	                 first admission              join completes
//	absent ───▶ Preparing, initial ─── delay ───▶ Completing ─── leader syncs ───▶ Stable
//	                 ▲     ▲                          │                              │
//	  last one left ─┘     └── join, leave, expiry ───┴──────────────────────────────┘
//
// Preparing and Completing are Kafka's states PreparingRebalance and CompletingRebalance. The first
// member to join starts an initial delay, in which others can join too. When its last member
// leaves, a group starts over with that delay.
//
// Timeouts are applied only inside Step and Tick; [Group.Next] returns when one may be due. A
// deadline has passed as soon as it is not after now, regardless of when the last Tick ran.
//
// # Ownership
//
// The group copies what it keeps of an event, and never modifies the copy. Results share those
// bytes with the group, so callers must not modify them.
//
// # Protocol features
//
// The package implements KIP-62 (rebalance timeout), KIP-134 (initial delay), KIP-345 (static
// members), KIP-394 (member ID required), KIP-559 (protocol in SyncGroup) and KIP-814 (a returning
// static leader skips the assignment). Package consumer has the consumer group protocol (KIP-848).
package group
