// Package memory is a [coordinator.Coordinator] that keeps groups in memory, and only while
// they have members. After a restart, members get UNKNOWN_MEMBER_ID from their next request
// and rejoin. A group without requests or waiting calls uses no CPU time: its sessions expire
// when the next request for it arrives. Package host has the implementation.
//
// # Differences from Kafka
//
//   - A consumer group's epochs start at a random number between 100,000 and ten million. A member keeps its ID
//     when it rejoins, so epochs that started at 1 again would validate its commits from before a restart.
//   - A commit with a generation to an unknown group gets UNKNOWN_MEMBER_ID. Kafka returns ILLEGAL_GENERATION
//     or GROUP_ID_NOT_FOUND.
//   - Timeouts are checked only when a request names the group or waits in it. ListGroups does not trigger
//     them, so it may list a group whose members have all expired.
//   - DescribeGroups returns the selected protocol and its metadata in every group state.
package memory
