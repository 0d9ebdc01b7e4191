// Package txn keeps the index of the transactions in a partition's log, from which readers get the last stable offset
// and the aborted transactions. Kafka's rules are in txnindex.Index, to which this package adds the I/O and the locks.
//
// The log is the source of truth, and the index follows it. The partition's writer applies the batches that it has
// stored (writes.go). [Index.CatchUp] reads and applies whatever else appears in the log.
//
// So that a new gateway need not read the whole log, the index is saved as a checkpoint in the journal, which is the
// gateway's metadata log in Iggy. The checkpoint also says whether the partition is active, which means that the log
// after the checkpoint may have transactions. Only an active partition follows its log. The writer activates a partition
// before a transactional send, and it stays so while transactions continue. So a commit need not write to the journal.
//
// Compaction removes records in two ways. It copies the committed records before some offset, the cut, into a base, which
// readers get instead. It also hides offsets that stay in the log. The index forgets the aborted transactions so removed.
//
// Iggy can lose records. A truncation is the loss of a log's end, and a hole is an unreadable range within it. An
// operator accepts such a loss by giving the records up (loss.go).
package txn
