// Package producers keeps what a partition knows of its producers: the sequence numbers of idempotent
// ones, and the open and aborted transactions. Both are saved with the partition's checkpoint, and
// can be rebuilt from its log.
//
// # Memory
//
// The metadata has a key for each producer, and a checkpoint writes those that have changed. Memory is
// a cache of these keys: a producer is read when it first writes, and all are dropped once the whole
// store has read as many as its Budget allows. So the limit forgets no producer, and no client notices it.
// Only transactions in progress must stay in memory.
//
// Separately, each partition keeps at most producerstate.Max producers in memory, and as many again that are only in
// the metadata. Beyond that, it forgets those that have been idle longest.
//
// If the log start offset moves past an open transaction, the transaction stays open, and the last stable offset equals
// the log start offset. An aborted transaction takes 32 bytes of memory until its marker is deleted or its records
// are compacted.
package producers
