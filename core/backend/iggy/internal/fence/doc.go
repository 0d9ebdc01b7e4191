// Package fence keeps the late writes of a former writer from Kafka clients.
//
// Iggy cannot reject a write because its sender is out of date. A gateway that was paused, or
// a request that was in transit, can therefore add messages to a log at any later time. So
// every message carries the epoch of its writer, and the journal holds a [List] of fences for
// each partition. A message is void if it lies at or after a fence of a later epoch. It also
// names its journal, because deployments that share a stream count their epochs separately.
//
// A fence is safe if it is at or after every message that a client has seen or had
// acknowledged. [Guard] ensures that for a former owner: it passes on only those responses
// that arrived within the lease, and thus before the next owner chose its fences.
//
// # Fences
//
// Package message has the header kafka.w, which carries the epoch. A new gateway stores a fence before it
// serves a partition: its own epoch and the log end offset. It fences idle partitions in the background, right
// after the takeover. Consumers skip a void message, and it does not count for duplicate detection,
// transactions or compaction.
//
// A write that arrives before the fence is an ordinary record whose response was lost. A send that Iggy does
// not answer gets a new epoch and a fence in the same way, before it is repeated. On a cluster, and with Iggy
// 0.10, this applies even without standbys.
//
// A topic that the gateway creates has a fence at offset 0, so late writes to a deleted topic of the same name
// are void too. A partition's first two records each get a fence before they are acknowledged. A server that
// wrongly shows the log as empty therefore cannot move a fence below them: the gateway refuses the partition
// until the records are back. Before 0.10, a topic that a native client recreates is fenced only at its first
// use.
package fence
