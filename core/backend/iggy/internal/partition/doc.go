// Package partition appends to and reads from the logs of Iggy partitions. A record is a
// message, and its Kafka offset is its Iggy offset.
//
// [Logs] is the set of all partitions. Each [Partition] tracks its log's bounds and serves
// reads, and has a writer that sends one request at a time.
//
//	logs.go, partition.go          the set, and one partition
//	bounds.go, start.go            the log end and start offsets, as polls show them
//	truncation.go, checkpoint.go   logs that lose records; end offsets in the journal
//	trim.go                        DeleteRecords
//	compaction.go, retention.go    what the cleaner and retention need of a log
//	epochs.go                      leader epochs
//
//	read.go, prefetch.go           Read, from the cache or from polls
//	sizes.go                       how many messages to poll
//	fetch.go, scan.go              polling around gaps and unreadable messages
//	times.go                       offsets by timestamp
//	watch.go                       waiting for records
//	poller.go, stats.go            finding changes that the gateway did not make
//
//	append.go, queue.go            Append; the queue of a partition and its memory
//	convert.go                     the messages of a batch, in reused memory
//	writer.go, outcome.go          one send, and its outcome if it is unanswered
//	fence.go                       late writes of former owners and of unanswered sends
//	quiesce.go                     no sends while a topic is deleted
//	producers.go, rebuild.go       duplicate detection, and its recovery from the log
//	transactions.go, txnwrite.go   the transaction index; transactional batches and markers
//	txncheckpoint.go               that index in the journal
//	verify.go, readback.go         servers with driver.TornWrites
//	discard.go                     batches that were stored only in part
//	unsaved.go                     servers with driver.FailedWrites
package partition
