// Package epochs keeps the leader epochs of topics, and the offsets at which they begin.
//
// Clients use leader epochs to notice that a log was truncated (KIP-320). Every start of a gateway raises
// the epoch of all topics, because the gateway cannot tell whether Iggy was restored or has lost the
// end of a log. A truncation that is accepted while the gateway
// runs raises the epoch of its topic. A new topic starts at the highest epoch, because clients
// may remember that of a deleted topic with its name.
//
// Iggy's messages have no epoch, so the journal holds a History for each partition. A start stores only the
// new epoch, which takes one commit however many partitions there are. In each partition, that epoch begins
// at the first log end offset that the server reports afterwards. The partition's new History entry is stored
// later: before the gateway's first write to it, or with its log end offset once native clients have written.
// If that entry is lost, its records count for the previous epoch, which never makes a consumer rewind.
//
// A History has at most 32 entries. Older records count as epoch 0.
package epochs
