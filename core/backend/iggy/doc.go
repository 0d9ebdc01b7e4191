// Package iggy is a backend that stores records in an Apache Iggy server. A Kafka topic is
// an Iggy topic, in one of two formats:
//
//   - In the record format, the default, a record is a message, and its Kafka offset is its Iggy
//     offset. Native Iggy clients therefore read what Kafka clients write, and the reverse.
//   - In the batch format, a record batch is a message, which holds the batch's Kafka offsets.
//     Native consumers have to decode it, and Kafka clients never get a native producer's messages.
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
//	internal/retention   retention, by moving the log start offset; cleanup.go runs it
//	internal/metastore   offsets, groups, ids and entries, in the journal
//	internal/pairs       the content of the journal, or of a member's cache of it, in memory
//	internal/batchcache  recently produced or read batches
//	internal/gaps        offsets that readers skip
//	internal/fence       writer epochs, which hide late writes
//	internal/epochs      leader epochs
//	internal/failedreads counts and logs the reads that the server fails
//	internal/diskguard   stops writes after the server failed to write to its disk
//	internal/space       keeps rewrites from filling the server's disk
//	internal/inspect     checks of the server's configuration
//	internal/selftest    checks of the server's behavior, in a scratch stream
//	internal/apache      reads the topic map and the offsets of Apache Iggy's own Kafka gateway
//	internal/clock       the skew between the server's clock and the gateway's
//	internal/notify      wakes goroutines that wait for a change
//	internal/lease       when a gateway may act, and when another may replace it
//	internal/agreement   compares the settings of the gateways that share a journal
//	internal/member      a gateway's lease and its cache of the journal, among several active ones
//	internal/control     the controller's leases and assignments; protocol has the calls and records
//	internal/placement   which gateway should lead each partition
//
//	client    the exported facade of the driver for Iggy 0.8
//	message   converts records and batches to messages and back, without I/O
//	journal   a replayable key-value log in Iggy, which one gateway owns at a time
//	iggytest  fake and real servers for tests
//
// Tests also use internal/faketest, which has fakes in memory. Those of several gateways are in
// internal/deploymenttest.
//
// A server's faults are described where the code guards against them. Package iggytest
// checks those descriptions against real servers.
//
// # Several active gateways
//
// A store has one of two modes. lone.go is the only active gateway. With [ScaleOutOptions],
// gateway.go joins the other gateways and implements the roles. leader.go serves the topics and the
// assigned partitions from the member's cache. controller.go takes over what only the holder of the
// journal does, if the gateway gets the journal.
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
package iggy
