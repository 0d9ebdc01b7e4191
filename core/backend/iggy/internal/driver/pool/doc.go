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
// it when it fails. All Admin slots and four each of Send and Poll are "permanent". The others are "spare", and
// connect only when they are needed.
//
// A connection has one request in flight, and sends a ping every two seconds. While responses of 0.8 or 0.9 are slow,
// a request does not wait for the response to a ping. On 0.8, a slow network gains from that only with
// tcp.socket.nodelay = true in the server's configuration.
//
// Connections log in one at a time, because a login blocks a shard (a thread of the server), and a paused server
// processes every queued attempt when it resumes.
//
// # Timeouts
//
// A request is abandoned after iggy.request_timeout, plus 40 ms for each partition that it or a concurrent
// request creates or deletes. Each login gets twice the time of the previous one, up to 30 s. Without
// read_servers, the gateway waits a fixed second after a lost connection before it checks a request's outcome.
//
// A large record on a slow link does not need a higher iggy.request_timeout, because the timeout starts again after
// every 128 KiB. The gateway cannot see how long a send spends in buffers and proxies, so a send also gets 4 s for
// each MiB, provided that Iggy responds on other connections.
//
// One limit remains on a very slow server: if every response of Iggy 0.8 takes a second and there are ACLs or users,
// the other gateways disconnect their clients during a takeover.
package pool
