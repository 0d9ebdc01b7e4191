// Package epochs keeps the leader epochs of topics, and the offsets at which they begin.
//
// Every start raises the epoch of all topics, because a start cannot tell whether the
// server was restored or has lost a tail. A truncation that is accepted while the gateway
// runs raises the epoch of its topic. A new topic starts at the highest epoch, because clients
// may remember that of a deleted topic with its name.
//
// Iggy's messages have no epoch, so the journal holds a History for each partition. A
// partition enters the current epoch at the first log end offset that the server reports,
// so a start costs one commit however many partitions there are. The new entry is stored
// before the gateway's first write, or with the log end offset once native clients have
// written. If it is lost, its records count for the previous epoch, which never makes a
// consumer rewind.
//
// A History has at most 32 entries. Older records count as epoch 0.
package epochs
