// Package metastore stores what Iggy has no place for, as keys and values in the journal:
// committed offsets, group states, ids, topic configs and the state of partitions.
// keys.go lists all keys. Reads come from memory, so they work while Iggy is unreachable.
//
// Besides what the manual lists, the journal holds log start offsets, the last known log end offsets, leader
// epochs, its holder's settings, and the cluster, producer and topic IDs. Unknown entry types are preserved.
//
// Each partition's transaction index is stored every five seconds, with 46 bytes for an aborted transaction.
// After an accepted truncation, the whole log is read once, and fetches wait. The journal keeps the outcomes of
// the transactions that are open where records were lost.
//
// If Iggy 0.8 loses unsaved messages, a running gateway rewrites the journal from memory. Killing both can lose
// all of it.
package metastore
