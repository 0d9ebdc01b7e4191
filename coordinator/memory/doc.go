// Package memory is a [coordinator.Coordinator] that keeps groups in memory, and only while they have members. After a
// restart, members get UNKNOWN_MEMBER_ID from their next request and rejoin. Committed offsets are not lost, because
// the backend stores them. A group without requests or waiting calls uses no CPU time: its sessions expire when the
// next request for it arrives.
//
// The configuration key groups.coordinator chooses between this coordinator and that of package durable, so most
// programs need not import either. Use [New] in a test, or to build a coordinator on this one. A program that lists its
// fx modules itself uses [Module] to always get this coordinator, or [Candidate] to offer it as a choice.
//
// # Differences from Kafka
//
//   - A consumer group's epochs start at a random number between 100,000 and ten million. A member keeps its ID when it
//     rejoins, so if epochs started at 1 again, a commit from before a restart could pass as current.
//   - A commit with a generation to an unknown group gets UNKNOWN_MEMBER_ID. Kafka returns ILLEGAL_GENERATION or
//     GROUP_ID_NOT_FOUND.
//   - Timeouts are checked only when a request names the group or waits in it. ListGroups does not trigger them, so it
//     may list a group whose members have all expired.
//   - DescribeGroups returns the selected protocol and its metadata in every group state.
package memory
