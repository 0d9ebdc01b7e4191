// Package metastore stores what Iggy has no place for, as keys and values in the journal: committed offsets, group
// states, IDs, topic configs and the state of partitions. It defines the keys (keys.go lists them all) and the
// encodings of most values. Reads come from memory, so they work while Iggy is unreachable.
//
// Many functions here, such as SetBase, store nothing themselves. They return a journal.Change, so that the caller can
// commit several changes atomically.
//
// Besides what docs/concepts.md lists, the journal holds log start offsets, the last known log end offsets, leader
// epochs, the settings of its holder, and the cluster, producer and topic IDs. Entries of an unknown kind are
// preserved.
//
// Each partition's transaction index is stored every five seconds, with 46 bytes for an aborted transaction. After an
// operator has accepted a truncation, the gateway reads the whole log once to rebuild the index, and fetches wait
// meanwhile. The journal keeps the outcomes of the transactions that were open where records were lost.
//
// If Iggy 0.8 is killed and loses messages that it had not saved, a running gateway writes the journal again from
// memory. If both are killed, the whole journal can be lost.
package metastore
