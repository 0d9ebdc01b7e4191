// Package partition appends to and reads from the logs of Iggy partitions. A record is a
// message, and its Kafka offset is its Iggy offset.
//
// [Logs] is the set of all partitions. A [Partition] is made of small types, each with its own
// state and an invariant in its comment. Each depends only on those above it:
//
//	hiddenOffsets  hidden.go        the offsets that readers do not get
//	epochHistory   epochs.go        leader epochs
//	logBounds      bounds.go        the log start and end offsets; checkpoint.go stores the end
//	txnIndex       txnindex.go      transactions; txncheckpoint.go stores them
//	lossRecovery   loss.go          a log that was truncated or recreated
//	storedLog      storedlog.go     polls
//	readRecovery   damage.go        unreadable messages and torn tails
//	scanner        scan.go          ranges of messages
//	fencer         fence.go         late writes of former owners and of unanswered sends
//	appendState    producers.go     duplicate detection; rebuild.go recovers it from the log
//	sendRecovery   recovery.go      failed sends, with verify.go, readback.go, discard.go and unsaved.go
//	writer         writer.go        the normal send
//
// A write enters in append.go and waits in queue.go. A read enters in read.go. poller.go and
// stats.go find the changes that the gateway did not make.
//
// One of several active gateways has [Assigned] logs. Each of their partitions lives within a
// tenure (tenure.go).
package partition
