// Package partition appends to and reads from the logs of Iggy partitions. Iggy numbers messages
// by their position, and Kafka numbers records by their offset. The two are equal only in the
// record format.
//
// [Logs] is the set of all partitions, and [Logs.Get] is the way to one of them. newPartition builds a [Partition]
// from these packages, each of which depends only on those above it:
//
//	part      what does not depend on the log: settings, identity and errors
//	bounds    what is known about the log without a poll; the host of packages logstart and logend
//	loss      whether records are lost, without I/O
//	stored    polls and scans, also around unreadable messages
//	format    how records lie in messages
//	base      the copies of compacted records
//	txn       transactions
//	recovery  sends, what the log holds after a fault, and accepting a loss
//	writer    queues, duplicate detection and the normal append
//	reader    reads and offset queries
//
// Package reclaim deletes segments. This package itself has what involves several of those parts, or all partitions:
//
//	fence.go                  hiding the late writes of former leaders
//	checkpoint.go             saving the state of partitions in the journal
//	transactions.go           transaction markers; deferred.go for those of a missing topic
//	trim.go                   DeleteRecords
//	cleanup.go, rewriter.go   the partition as compaction and retention use it
//	audit.go, damage.go       finding and accepting losses
//	mirror.go                 topics that take only imports
//	assigned.go, tenure.go    several active gateways, each of which leads some partitions
//
// Package logend defines position, mark and lineage, package bounds head and watcher, and package rewrite base and
// cut.
package partition
