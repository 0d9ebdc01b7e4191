// Package coordinator defines the interface of the group coordinator, which implements
// JoinGroup, SyncGroup, Heartbeat, LeaveGroup, DescribeGroups, ListGroups, DeleteGroups and
// the membership check of OffsetCommit. The consumer group protocol (KIP-848), share groups
// and streams groups are optional capabilities, which are extra interfaces that a coordinator
// may implement: [ConsumerGroups], [ShareGroups] and [StreamsGroups].
//
// There are two built-in implementations. The memory coordinator deletes a group when its
// last member leaves. The durable coordinator saves its groups, as Kafka does.
//
// The interface uses plain values. It has no wire types, connections or API versions. Where
// a request's version affects the group, the handler passes that effect as a field, such as
// [JoinRequest.RequireMemberID].
//
// All methods are safe for concurrent use. Every implementation must pass
// coordinatortest.Conform.
//
// # Errors
//
// An error that is reported to the client is a [Code] in the result. A method returns a Go
// error only in the cases that it documents. A Go error means that no response can be sent,
// so the caller closes the connection.
//
// # Ownership
//
// A coordinator copies any part of its arguments that it retains. Callers must not modify
// results, because they share memory with the group's state.
//
// # Structure
//
// Each type of group is a state machine without a clock, lock or goroutine: package group for classic groups,
// package consumer, which wraps it to migrate between the protocols, and those of share and streams groups. A
// new type embeds the roster of internal/machine, and adds a line to host/types.go.
//
// Both coordinators run them in package host. It locks the group, reserves the capacity that a request may add,
// and calls Step(now, event), which applies expired timeouts and returns the responses to this call and to
// waiting ones. A call without a response waits for it, for the group's next deadline or for the end of its
// context.
//
// The comment on each apply method gives the order of its checks. group, consumer and durable have scenarios in
// testdata: timed events, the expected responses and the resulting state. After a change, regenerate them and
// review the diff:
//
//	go test ./coordinator/internal/group -run 'TestScenarios$' -rewrite
//
// # Adding a coordinator
//
// For one gateway or one test, implement coordinator.Coordinator, or embed an existing one and override a
// method (see coordinatortest/example_test.go). Provide it instead of gateway.Coordinator() in the gateway's
// module list, or pass it to gatewaytest.Coordinator in a test.
//
// To let groups.coordinator select your coordinator by name, provide a Candidate as memory/module.go does. Its
// constructor runs only if it is selected. To persist state, depend on a coordinator.Ledger, and list gateway.Ledger()
// if you leave out gateway.Coordinator(). A new built-in coordinator must also be added to plugins.go and to the
// comment on Config.Coordinator.
//
// Every coordinator must pass coordinatortest.Conform. Its Traits declare where it differs from memory, and
// coordinator.GroupSettings can supply each group's session timeout and heartbeat interval.
//
// A coordinator that does not implement ConsumerGroups, ShareGroups or StreamsGroups does not serve that
// protocol, and the gateway does not advertise it. One that does not implement Persistent is taken to lose its
// groups in a restart, which affects open transactions. A wrapper keeps these capabilities if it has an Unwrap
// method.
//
// # Differences from Kafka
//
// Both built-in coordinators differ from Kafka 4.4 in these cases. Their own packages list further ones.
//
//   - If a member rejoins with different protocols, they are checked against the other members only, so it can switch
//     to any protocol that those support. Kafka also checks them against the member's own previous protocols.
//   - If the vote on the protocol is tied, the leader's preference wins. In Kafka, any of the tied protocols wins.
//   - If the leader is gone, the member with the smallest ID becomes leader. In Kafka, any member does.
//   - If several requests of one member are waiting, all get a response. In Kafka, only the last one does.
//   - If a pending member ID leaves, there is no rebalance. Kafka starts one.
//   - A pending member ID that joins with an instance ID is treated as an unknown member. Kafka returns
//     UNKNOWN_SERVER_ERROR.
//   - Between the start of a generation and the leader's SyncGroup, a group is described with empty assignments. Kafka
//     shows the previous ones.
//   - If a classic static member replaces the last member with the consumer protocol, the group becomes classic and
//     rebalances. In Kafka, it becomes classic without a rebalance.
//   - If a removed classic member rejoins a consumer group and reports owned partitions, it gets UNKNOWN_MEMBER_ID, and
//     so gives them up at once. Kafka accepts the member, which keeps them until its next SyncGroup succeeds.
//   - A group with a pending member ID cannot be deleted until that ID is used or expires. Kafka allows it.
//
// A pending member ID is one that was returned with MEMBER_ID_REQUIRED and has not yet been used to join
// (KIP-394). The README of handlers/consumergroupheartbeat lists the differences in the consumer protocol.
package coordinator
