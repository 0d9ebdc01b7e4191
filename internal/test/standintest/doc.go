// Package standintest is a fake Iggy server that runs inside the test process. It speaks enough of the TCP protocol
// for the gateway's backend, responds as Iggy 0.8, 0.9 or 0.10 does (Options.Build), and has faults on demand.
//
// This package is for the tests of the Iggy backend. Other tests start it through package iggytest.
//
// The state is in memory. It survives Kill and Start, like that of a server that saves every message. Methods of
// Server such as Lose, Tear and Expire lose or damage data, and Inject causes failures of requests and connections.
//
// # Terms
//
// A request's handler returns a "status", which is an Iggy error code or 0. A "life" is one run of the server, from
// Start to Stop or Kill. A "torn" message is in a segment file, but has no index entry. With server 0.10, each
// metadata write has a position in the metadata log, its "op", and a node sees only the writes up to the position
// that it has "applied". A "receipt" is the stored response to a write, which a repetition of the request gets again.
//
// Files and names with 09 or 010 hold what those servers add or change. The fake of 0.10 builds on that of 0.9, and
// that one on the fake of 0.8.
//
// The agree_*_test.go files of package iggytest run the same assertions against the fake and the real server. So do
// the tests of the drivers, with which the fake shares no code.
//
// # Server 0.10
//
//   - Sessions outlive connections and restarts. They end with a logout, with the user's deactivation or deletion, or
//     silently after 36 s without a request. Ended ones count against the limit of 8,192 until every partition has
//     retired them.
//   - A repeated write gets the first result. A partition keeps only a session's last receipt, and an older request
//     number gets status 85. A deletion takes effect at once, but its first response is status 57.
//   - A persisted topic keeps its messages and receipts across a kill, and skips no offsets. Any other topic loses its
//     receipts and its sends since the last Stop, and a single server then skips 65,536 offsets. From the start after
//     that, the last of those is the current offset.
//   - A waiting poll that starts at a corrupt batch gets status 4011. A plain poll is empty.
//   - A user can have grants only on existing streams and topics, and loses them at their deletion.
//   - A write to a full disk ends the server. FillDisk and LimitDisk cause that.
//   - In a cluster, each partition has its own members, primary and elections. A node that is cut off keeps its old
//     view, serves stale reads and never responds to writes.
//
// The fake is stricter than the server, so that a client which works with it has a margin:
//
//   - A wrong header, batch or poll limit is dropped or gets status 3, although the server accepts some. A failed test
//     logs the broken rules.
//   - The metadata log keeps a session's last five receipts. The server keeps up to 32 while it runs.
//   - A new primary hides the last 100 ms of its predecessor's writes until it commits one itself.
//   - A node hides topics that are less than 100 ms old, unless the request demands that metadata position.
//   - LoseOffsets also takes the consumer offsets of persisted topics. The server restores those from its log.
//   - Option values must have their canonical kind. Iggy also parses text.
//
// Its consumer groups have no members, and only name external offsets. It has no metadata change feed. A stream reports
// whether it has a key, but nothing is encrypted. A new partition is ready at once, while the server refuses requests
// for it with status 58 for a moment. The faults of 0.10.0 at its start, such as a lost checkpoint, are not imitated.
//
// # Server 0.9
//
// A repeated send is confirmed without an offset. After a kill, a single server skips 65,536 offsets in every topic. A
// cluster skips none, and keeps only persisted topics whole when all nodes are killed. A write to a full disk ends the
// server. After StallRemovals, the fake keeps the files of deleted topics across its next stop, gives them to the next
// topic with the same IDs, and then discards that topic's log at a start. iggytest.InterruptDeletion does the same to a
// real server.
//
// # Server 0.8
//
// The fake of server 0.8 reproduces these quirks:
//
//   - created_at of a stream, topic or partition changes at the first restart after its creation. A running
//     server reports when the creation began; a restarted server reports the time in its state log.
//   - A topic created with size or expiry 0 reports the resolved value (2^64−1) until a restart, and 0
//     afterwards.
//   - A log whose segments have all expired restarts at offset 0 after a server restart. New messages can be
//     polled by timestamp but not by offset (error 4100). Another restart moves the log end offset beyond 2^32
//     if the log has fewer new messages than it had old ones.
//   - Polls by timestamp check neither offsets nor checksums. Across a torn write they return more messages
//     than their count states, including unacknowledged ones.
//   - If the first message of a segment is torn, it keeps its offset, and the server looks for each later
//     message at the position of the previous one. Polls that start after the torn message fail (4100) or
//     return nothing. Polls that start at it or before the segment return all messages.
//   - On a full disk, a send that needs a new page fails (10006) but keeps its offsets, and polls return it
//     until a restart. Later sends are acknowledged and never readable. A poll whose range touches such a
//     message returns nothing.
//   - After that restart, the written part of the failed send precedes the next message. A poll returns those
//     bytes unchecked, or fails (4027).
//   - An unauthenticated send is rejected before its body is read. The server then parses the body as further
//     requests.
//   - A graceful shutdown sends status 8 to idle clients.
//   - A server without clustering describes a single-node cluster.
//
// # Other differences from the real servers
//
//   - A full disk affects only segments, not indexes or the state log. Polls of the messages behind a failed
//     send always return nothing; Iggy rejects them once the segment has grown.
//   - With server 0.8, message checksums are 0. The gateway does not read them.
//   - Before server 0.10, permissions are enforced only for reading and changing users.
//   - Before server 0.10, there are no consumer groups. With server 0.8, consumer offsets are stored only by
//     polls with auto-commit.
//   - With server 0.8, every partition reports one segment. Nothing expires automatically.
//   - Servers 0.9 and 0.10 delete segments after they have responded, and the fake before. So it is with the purges of
//     server 0.9.
//   - A malformed unauthenticated request is rejected as unauthenticated. Iggy rejects it as malformed.
package standintest
