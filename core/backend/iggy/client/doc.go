// Package client is a connection pool for an Iggy 0.8 server, with timeouts, reconnection and
// limits on the size of responses. It is a facade of the gateway's own driver for that server.
//
// This package is for the gateway's own Iggy backend and its tests. Applications use Apache Iggy's SDK.
//
// # Guarantees
//
// Every call returns within request_timeout after a connection takes it. Creating or deleting partitions
// extends that (see internal/driver/pool). Calls fail immediately while the server is unreachable. That is the
// case when there is no connection for that kind of request, or when a request has timed out and no response has arrived since.
//
// The error states the outcome:
//
//   - backend.ErrUnavailable: The request changed nothing and never will.
//   - *[Lost]: The outcome is unknown; call Settle. This includes disk errors, internal errors and unknown
//     codes returned for a send.
//   - Any other error with a Code: The server rejected the request.
//
// Settle waits until a lost request can no longer execute. A paused server executes the requests in its socket
// buffer when it resumes, even if the client closed the connection long before. The server lists a connection
// among its clients until it has read it to the end, so Settle waits for the connection to leave that list.
// This requires the global permission read_servers. Without it, Settle waits one second and logs a warning.
// It also warns and returns if the connection stays listed for twice the request timeout. In both cases, a proxy
// may still deliver the request.
//
// Tail.Unsaved finds messages that the server serves but failed to save. After a failed write, a poll proves
// nothing, and the partition must not be written until the server restarts. Call it after Settle, with
// FailedSendOf the error. The driver's unsaved.go explains the method and its limits.
//
// # Limits
//
//   - A server with heartbeat.enabled (off by default) that was paused for longer than the heartbeat interval
//     removes clients from its list before reading their requests. Settle therefore waits an extra 100 ms after
//     a timeout.
//   - If the server keeps listing a closed connection, Settle logs a warning and returns after twice
//     request_timeout.
//   - A response may have up to max_reply_bytes. Beyond 4 MiB, its memory is allocated only as its bytes
//     arrive.
//   - A topic that cannot get all its partitions is deleted again. If the server becomes unreachable first, the
//     error says that the topic remains.
package client
