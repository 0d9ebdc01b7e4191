// Package iggy is a backend that stores records in an Apache Iggy server. A Kafka topic is
// an Iggy topic, in one of two formats:
//
//   - In the record format, the default, a record is a message, and its Kafka offset is its Iggy
//     offset. Native Iggy clients therefore read what Kafka clients write, and the reverse.
//   - In the batch format, a record batch is a message, which holds the batch's Kafka offsets.
//     Native consumers have to decode it, and Kafka clients never get a native producer's messages.
//
// This package is for programs that choose their backend in code, instead of with storage.backend.
// Only [Module], [Config] and the names that the manual shows are promised to stay.
//
// # Terms
//
//   - The "journal" is the internal stream: a key-value log in Iggy that has all of the deployment's metadata.
//   - The journal's "holder" or "owner" is the one gateway that may write to it, because it has the journal's "lease".
//     A "standby" reads the journal, and waits to take that lease over.
//   - With several active gateways ("scale-out"), the holder is the "controller", and every gateway is a "member" with
//     a lease and a cache of the journal.
//   - A "native" client is one that uses Iggy directly, without the gateway.
//
// # Packages
//
// [Store] is a facade. store.go builds its parts, and backend.go delegates to them:
//
//	internal/driver      what the gateway needs from a server; one connection pool, and the protocols
//	internal/catalog     topic names, ids and configs
//	internal/partition   append, read, transactions, and recovery of unanswered sends
//	                     partition/loss has the one path by which lost records are found and given up
//	internal/cleaner     compaction, by hiding records; cleanup.go runs it
//	internal/rewrite     when compaction copies records to free disk space, and why that is safe
//	internal/logend      the state machine for the end of a log: whether it is confirmed, doubted or lost
//	internal/logstart    the rules for the start of a log: when segments may go, and whether too many have
//	internal/retention   retention, by moving the log start offset; cleanup.go runs it
//	internal/journal     a replayable key-value log in Iggy, which one gateway owns at a time
//	internal/metastore   offsets, groups, ids and entries, in the journal
//	internal/pairs       the content of the journal, or of a member's cache of it, in memory
//	internal/batchcache  recently produced or read batches
//	internal/gaps        offsets that readers skip
//	internal/fence       writer epochs, which hide late writes
//	internal/epochs      leader epochs
//	internal/diskguard   keeps rewrites from filling the server's disk, and stops writes after it has failed
//	internal/inspect     checks of the server's configuration
//	internal/nodehealth  the state of a cluster's nodes and replicas, and whether a node may be restarted
//	internal/selftest    checks of the server's behavior, in a scratch stream
//	internal/apache      reads the topic map and the offsets of Apache Iggy's own Kafka gateway
//	internal/clock       the skew between the server's clock and the gateway's
//	internal/lease       when a gateway may act, and when another may replace it
//	internal/agreement   compares the settings of the gateways that share a journal
//	internal/member      a gateway's lease and its cache of the journal, among several active ones
//	internal/control     the controller's leases and assignments; protocol has the calls and records
//
//	message   converts records and batches to messages and back, without I/O
//	iggytest  fake and real servers for tests
//
// Tests also use internal/faketest, which has fakes in memory. Those of several gateways are in
// internal/deploymenttest.
//
// The driver vsr serves Iggy 0.10 and 0.9, and v08 serves 0.8. Each describes the faults of its servers, and package
// iggytest checks those descriptions against real ones. Files whose names begin with v08 or v09 are only for those
// older servers.
//
// # Several active gateways
//
// A store has one of two modes. lone.go has that of the only active gateway. With [ScaleOutOptions], gateway.go has
// that of one among several. Such a gateway has two sides. leader.go serves the topics and the assigned partitions from
// the member's cache. controller.go does what only the holder of the journal does, if the gateway becomes that.
// environment.go has what both modes share.
//
// # Guarantees
//
// An acknowledged record is in the Iggy server. Whether it survives a crash of that server
// depends on settings that the start checks (docs/reference/iggy.md). A batch of an idempotent
// producer is stored once, however often it is sent and whichever side restarts, because
// the ids of the messages identify it. A batch that a kill of the server makes unreadable
// is sent again.
//
// # Errors
//
// While the server is unreachable, every method that needs it returns
// backend.ErrUnavailable at once. A write in flight returns backend.ErrOutcomeUnknown only
// when its caller can wait no longer.
//
// # Round trips
//
// An operation takes this many requests to Iggy, one after another:
//
//   - A Produce or a transaction marker takes one from Iggy 0.9 on. On 0.8 it takes two, because a poll has to
//     find the offset, or one with iggy.sole_writer and without iggy.standby.
//   - A Fetch of recently produced batches takes none.
//   - An offset commit takes one, or two on 0.8.
//   - A transaction of one Produce takes four, or eight on 0.8: its partitions are saved before its records,
//     and its decision before its markers.
//
// If a partition's last send had several batches, their producers are probably about to send more. The next send waits
// for those batches for a quarter of the last send's duration, or for all of it after batches of 8 KiB, and for at most
// 10 ms. Partitions are written and read in parallel, on 4 to 16 connections each way and for each node.
//
// Some sends take an extra poll:
//
//   - Without iggy.sole_writer, the first send to a partition that has been idle for a second polls the log's end
//     first. That is not needed if the topic has consumers. If many partitions need that poll, one request for the
//     topic's statistics replaces it.
//   - On 0.8, a partition's first send on each connection is read back.
//   - The second send to a new partition polls the first message, because the log's end does not show whether a log has
//     lost its only message.
//
// # Reads
//
// A produced batch is copied into the cache if its partition has had a consumer near its end within 10 s, or if
// that evicts nothing recent. Cached batches of 8 KiB or more go to the socket without another copy, unless the
// listener uses TLS or a plugin has to see them.
//
// A range that is not cached is polled and rebuilt once, as batches of at most 128 KiB before compression, and
// other readers of it wait for that. The gateway reads ahead of a sequential consumer: up to 4 MiB, or one
// fetch's worth on 0.8. With iggy.cache_bytes below 8 MiB, it does not. Rebuilt batches are compressed at the
// fastest level, unless that would not make them smaller. Records without a codec header
// are sent uncompressed.
//
// On 0.10, a poll returns at most 8 MiB, or one larger message. Older servers limit only the count of messages. Package
// stored lowers that before messages that it knows to be large, and after a timeout. There, large messages that it does
// not know of, such as a native client's in the middle of a log, can still cause one huge response.
//
// # Finding native writes
//
// Iggy does not tell the gateway when a native client writes. So while a topic has consumers, the gateway "checks" for
// new messages by listing each stream's topics. It does so every iggy.poll_interval, and as often as every 10 ms after
// a native message. With iggy.sole_writer, it checks once a second, only to find deleted segments.
//
// A check transfers about 350 bytes for each topic. Checks above 8 KiB are rate-limited: to 2 MiB/s for the topics in
// which a consumer has reached the end of a partition, and to 16 KiB/s or one in 30 s for the others. The poller of
// package bounds looks closer only at what has changed. It also gets the statistics of up to ten topics a second in
// turn, and polls up to ten partitions of each. Lookups of known topics list all topics once a second, or less often
// with over 40 of them, down to every 10 s. Retention does so every 2 s.
//
// A poll shows where a log starts only by returning its whole first message. If that message is large, the topic's
// statistics confirm the start instead, even without consumers. The message is then polled again after 10 s for each
// KiB of its size.
//
// For a consumer that lags, a Fetch counts the available records from the known bounds. It polls an outdated log start
// only in the partitions that it reads. Such a consumer could read from a log that was purged and refilled between two
// checks. To detect that, the gateway polls the log's first message again and compares it, at most once a second. It
// skips that if the consumer's poll has returned a message that is 2 s older than the last comparison. It never skips
// it on a cluster, or while it has no estimate of Iggy's clock.
//
// On 0.10, each node also holds a waiting poll for up to 168 topics with consumers, of up to 1,000 partitions
// each. The checks cover the rest, a consumer's first second, and a busy partition's first native message in a minute.
// They ask every node about a topic that not all nodes store.
//
// # Purges
//
// Before Iggy 0.10, a native client can "purge" a topic, which empties its logs and starts their offsets at 0 again. After an operator
// has accepted a purge, the partition has no log start, hidden offsets or transactions. Committed offsets stay, so
// groups whose clients do not check leader epochs have to be reset. A rewritten partition keeps its base, because a
// purge looks like a power failure.
//
// Iggy does not report a purge. If native clients have already written past the old end, consumers can skip
// records for about a second before the partition is refused. The gateway misses such a refill if retention has
// also deleted the new log's beginning, if a crash of Iggy has replaced only the log's end, or if it has not
// yet stored the partition's first message, which can take 10 s of use. A refill with the same count and bytes
// shows only when the first message is polled again: soon for a consumer that lags, and otherwise in the
// poller's turn. Until then, sends to that partition succeed.
//
// A partition that has lost its only message looks like one whose only message has expired. The gateway reports
// a loss if retention cannot have deleted that message: the topic has no size limit, and the message is younger
// than retention.ms. Otherwise the loss shows only when Iggy gives the offset to another message.
//
// # Failed reads
//
// After an I/O error or a wrong checksum, Iggy can return the messages before the fault, or none, and no
// error. The gateway therefore accepts an offset gap only when the server returns a later message. A run of
// messages that the server fails to read is a hole.
// Searches for offsets, times and producers go around it, and so does retention. Consumers, compaction, the
// transaction index and a timestamp lookup whose result may lie in it wait. The journal has the holes, and the
// gateway checks them every five seconds.
//
// On 0.8, torn and failed writes leave offsets that never become readable. Consumers skip them once a later
// message is readable. If such a batch becomes readable after all, a producer's retry of it may be stored too.
// A starting gateway skips them at the end of the journal, and accepts no commit until it has rewritten it.
//
// # Takeover
//
// Packages journal and lease have the rules of the lease. Without standbys, a gateway that was paused for 15 s
// checks its lease before it writes. With standbys, the active gateway checks its grace before each write and
// after each response. It acknowledges only what Iggy confirmed while it had no successor; a paused gateway can
// deliver such an acknowledgement later, and its successor has that write. After each new connection it
// confirms the lease with a write if the server may have restarted, and so have lost it.
//
// Iggy's list of clients is only a hint for standbys, because it proves no death. Server 0.8 unlists a client
// that misses heartbeats, a cluster node lists only its own, and a live gateway can reconnect. Later servers omit
// the clients of a busy shard, which the gateway notices only if the list is slow or lacks one of its own
// connections.
//
// A gateway that loses its lease builds a new fx graph, and becomes a standby. That needs app.Main: with a plain
// fx.App, Start waits for the lease, and losing it ends the program.
//
// Before it serves clients, the new gateway reads the journal's current generation, unless it has followed it
// as a standby. Before a partition's first use, it reads the log end offset, stores a fence, and after a crash
// reads the transactions since the last checkpoint.
package iggy
