// Package host runs the groups of the built-in coordinators. Each group is a state machine without locks, clock or I/O.
// A [Host] adds locking, a clock, waiting calls, limits across all groups and, for persistent groups, saving. It is a
// [coordinator.Coordinator]; the packages memory and durable each configure a Host.
//
// # Using a host
//
// A host from [New] serves requests at once, and forgets a group when its last member leaves. With [WithPersistence],
// its groups are persistent: they are saved, and outlive their members. The owner then calls:
//
//   - [Host.Restore] and [Host.MakeRoom] for each saved group, and [Host.Reset] if it has to start that load again;
//   - [Host.MarkMembersUnconfirmed], if the saved groups may be outdated;
//   - [Host.Run], before the first request;
//   - [Host.Close], at the end.
//
// Most other methods implement the interfaces of package coordinator, which documents them. [Host.IDs],
// [Host.InspectGroup] and [Host.RemoveGroup] serve the owner's own maintenance, such as the expiry of offsets. They
// work on groups of any type. [Host.InspectClassic] is a variant for classic groups.
//
// # Locks
//
// One lock guards the map of groups, and is held only for lookup, insert and delete. Each
// group has its own lock. No call holds two group locks, or any lock while it waits or saves.
// The map's lock may be taken while a group's is held, but never the reverse. A deleted group
// is marked as removed under its own lock, and a call that finds the mark repeats its lookup.
//
// # Waiting
//
// A Join or Sync that has to wait holds no lock, and blocks on its own channel. While one
// waits, a timer applies its group's timeouts at every deadline. Unless groups are persistent (see
// [WithPersistence]), a group without requests or waiting calls uses no CPU time.
//
// # Limits
//
// The host limits the total numbers of groups, members and bytes. Capacity is reserved before a
// group grows, so the limits hold exactly, however many groups grow at once. If a request would
// exceed a limit, the host removes the expired members of all groups (a "sweep", which runs at
// most once a second) and retries the request. If it still does not fit, it fails with
// COORDINATOR_NOT_AVAILABLE, and the host logs the limit, at most once a minute.
//
// Persistent groups without members do not fill the limits. Beyond seven eighths of max_groups or memory_budget, the
// longest-unused ones leave memory; see unload.go.
//
// The limits are configuration keys of the section groups. A request that exceeds one gets this error:
//
//   - max_protocols, max_member_bytes: INVALID_REQUEST.
//   - max_members, max_roster_bytes: GROUP_MAX_SIZE_REACHED.
//   - max_groups, max_total_members, memory_budget: COORDINATOR_NOT_AVAILABLE.
//
// A group without members counts as one group towards max_groups, and as 1 KiB towards memory_budget, or 3 KiB if it is
// not classic. A request of an existing member is never rejected unless it makes the member grow. A consumer group also
// counts 80 bytes for each subscribed partition. New partitions that do not fit stay unassigned until there is memory
// for them.
//
// The cached description of a stable classic group is not counted: it takes about 400 bytes plus 110 for each
// member, whatever the size of the metadata and assignments.
//
// With durable, a group's saved state is limited to 16 MiB. Members may use three quarters of that. Assignments
// that do not fit in the remaining space are rejected with INVALID_REQUEST. Kafka's limit is max.message.bytes,
// 1 MiB by default, and a larger group never completes a rebalance there. A consumer group may count up to 12
// MiB, which is about 150,000 partitions.
package host
