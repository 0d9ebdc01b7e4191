// Package fence hides from Kafka clients the messages that a replaced writer adds to a log.
//
// Iggy accepts a write from any gateway, even from one that has been replaced. A gateway that was paused, or a request
// that was in transit, can therefore add messages to a log at any later time. Such a message is a "late write".
//
// To recognize late writes, every message carries the "epoch" of its writer, and a new writer has a higher epoch. The
// new writer stores a "fence" in the journal: its epoch, and the position at which the log ends. A message is "void",
// and readers skip it, if it lies at or after a fence of a later epoch. For example, after a fence of epoch 7 at
// position 100, a message of epoch 6 counts at position 99, and is void at position 120. A message also names its
// journal, because deployments that share a stream count their epochs separately. And it names its
// partition, because a native client can copy it with all its headers, and such a copy is no late write.
//
// A fence must not hide a message that a client has already read, or for which it has got an acknowledgement. [Guard]
// ensures that on the former writer's side. It passes on only those of Iggy's responses that arrived within the lease,
// and thus before the next writer chose its fences.
//
// # Fences
//
// The epoch is in the header kafka.w, and the partition in kafka.d; see package message. A new gateway stores a
// partition's fence before it serves the partition.
// It fences idle partitions in the background, right after the takeover. A void message also does not count for
// duplicate detection, transactions or compaction. A former writer's message that arrives before the fence is an
// ordinary record whose response was lost.
//
// A gateway also fences its own sends. If Iggy does not respond to a send, the gateway takes a new epoch and stores a
// fence before it repeats the send. On a cluster, and with Iggy 0.10, it does so even without standbys.
//
// A topic that the gateway creates has a fence at offset 0, so late writes to a deleted topic of the same name are void
// too. Before Iggy 0.10, a topic that a native client recreates is fenced only at its first use.
//
// A partition's first two records each get a fence before they are acknowledged. A server that wrongly shows the log as
// empty therefore cannot move a fence below them: the gateway refuses the partition until the records are back.
package fence
