// Package pool keeps authenticated connections to one Iggy server. It provides timeouts,
// reconnection, pings and metrics for every protocol version. A Protocol supplies the
// handshake, the framing and the meaning of errors. The pool neither decodes responses nor
// chooses among the nodes of a cluster.
//
// # Lanes
//
// The pool is divided into lanes, so that slow requests of one kind do not delay the others: Send, Poll, Admin and
// Priority, which the metrics call "own". Priority is for the journal, so that commits do not queue behind slow first
// writes to new partitions. The connections of a lane share one queue, unless a request picks its connection (see
// Request.Slot).
//
// A lane has a fixed number of "slots". Each slot is served by a worker, which keeps one connection open and replaces
// it when it fails. All Admin slots and four each of Send and Poll are "permanent". The others are "on-demand", and
// connect only when they are needed.
//
// Connections log in one at a time, because a login blocks a shard (a thread of the server), and a paused server
// processes every queued attempt when it resumes.
//
// # Pings
//
// An idle connection sends a ping about every two seconds, and on Iggy 0.8 so does a busy one. A connection normally
// has only one request in flight, so a request that arrives during a ping waits for the ping's response.
//
// # Pipelining
//
// Slow connections make two exceptions to that rule. One is a write's follow-up (Request.FollowUp), which is sent
// directly behind the write if the connection's last round trip took 200 ms or more.
//
// The other is on Iggy 0.8 and 0.9, which respond to a ping before they begin the next request. If the
// connection's last round trip took 200 ms or more, but less than half of the request timeout, one request may be sent
// behind an unanswered ping (worker.pingAhead). On 0.8, a slow network gains from that only with
// tcp.socket.nodelay = true in the server's configuration, because Nagle's algorithm holds back the second response.
//
// # Timeouts
//
// A request is abandoned after iggy.request_timeout, plus 40 ms for each partition that it or a concurrent
// request creates or deletes. Each login gets twice the time of the previous one, up to 30 s. Before Iggy
// 0.10, a gateway without read_servers waits a fixed second after a lost connection before it checks a request's outcome.
//
// A large record on a slow link does not need a higher iggy.request_timeout, because the timeout starts again after
// every 128 KiB. The gateway cannot see how long a send spends in buffers and proxies, so a send also gets 4 s for
// each MiB, provided that Iggy responds on other connections.
package pool
