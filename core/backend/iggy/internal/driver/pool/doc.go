// Package pool keeps authenticated connections to one Iggy server. It provides timeouts,
// reconnection, pings and metrics for every protocol version. A Protocol supplies the
// handshake, the framing and the meaning of errors. The pool neither decodes responses nor
// chooses among the nodes of a cluster.
//
// # Lanes
//
// The pool is divided into lanes: send, poll, admin and own. The connections of a lane share one queue, except
// in send, where the topic and partition select the connection. Each has one request in flight, and sends a
// ping every two seconds. While responses of 0.8 or 0.9 are slow, a request does not wait for the response to a
// ping. On 0.8, a slow network gains from that only with tcp.socket.nodelay = true in the server's
// configuration. All admin connections and four each of send and poll stay open; the others are opened when
// they are needed. The journal has the own lane, so that commits do not queue behind slow first writes to new
// partitions.
//
// Connections log in one at a time, because a login blocks a server shard, and a paused server processes every
// queued attempt.
//
// # Timeouts
//
// A request is abandoned after iggy.request_timeout, plus 40 ms for each partition that it or a concurrent
// request creates or deletes. Each login gets twice the time of the previous one, up to 30 s. Without
// read_servers, the gateway waits a fixed second after a lost connection before it checks a request's outcome.
//
// A large record on a slow link needs no longer iggy.request_timeout, because the timeout starts again after
// every 128 KiB. Buffers and proxies hide the end of a send, so a send also gets 4 s for each MiB, while Iggy
// responds on other connections. If every response of Iggy 0.8 takes a second and there are ACLs or users, the
// other gateways disconnect their clients during a takeover.
package pool
