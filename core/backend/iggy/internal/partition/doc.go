// Package partition appends to and reads from the logs of Iggy partitions. Iggy numbers messages
// by their position, and Kafka numbers records by their offset. The two are equal only in the
// record format.
//
// [Logs] is the set of all partitions. newPartition builds a [Partition] from these packages, each
// of which depends only on those above it:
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
// One of several active gateways has [Assigned] logs. Each of their partitions lives within a
// tenure (tenure.go).
package partition
