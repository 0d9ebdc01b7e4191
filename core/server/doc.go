// Package server accepts Kafka clients and runs their connections: it reads
// frames, passes each to the dispatcher and writes the response. It owns all
// goroutines of the request path.
//
// # What a plugin needs
//
// Most plugins need nothing here, because a handler never sees a connection. This package is for programs that
// configure listeners in Go, with [Config] and [ListenerConfig], or need the addresses that a gateway has bound. For
// those, ask fx for the [*Server], and call [Server.Addr] or [Server.Bound] after it has started. Only [Module],
// [Config], [ListenerConfig], [Server.Addr], [Server.Bound] and the names that the manual shows are promised to stay.
//
// The following sections describe the server's own behavior and limits. Only "Overlapping requests" affects how
// a plugin is called, and only if the plugin opts in.
//
// # Connections
//
// A connection handles its requests one after another, except for those under
// "Overlapping requests", and always sends the responses in
// request order. One goroutine reads a request, handles it and writes the
// response. If that is slow, a second goroutine reads at most one frame ahead,
// so that a disconnect cancels the call's context. It takes over the connection
// once the response is written. An idle connection therefore costs one
// goroutine and a small buffer.
//
// # Errors
//
// Every closed connection is counted by reason and logged once: at debug level
// if the client caused it, at warn if a handler or a limit did, and at error
// for a panic. A client disconnect is not logged.
//
// # Overlapping requests
//
// Once the backend has queued a Produce request's batches and has to wait, for Iggy or for the disk, the
// request yields: it keeps its goroutine, and a new one reads the next request. An append that completes at
// once does not yield.
//
//   - Up to five Produce requests (handler.MaxOverlap) are in progress, because an idempotent producer sends no
//     more. With storage.sync and no plugin around Produce, that limit rises to as many requests as fit
//     into 1 MiB, and at most 256. They share one sync, and librdkafka sends a request for each partition.
//   - Any other API waits until their responses are sent. It sees their effects, and a SASL re-authentication
//     overlaps nothing.
//   - A request that begins before earlier ones end uses the eighth of memory_budget that is reserved for reading
//     ahead, or else waits for them. No request waits for memory that a later one holds.
//   - A connection that was throttled in the last minute is serial. Only the requests already in progress can
//     exceed the quota.
//   - A batch that follows one in progress is stored only if the partition knows its producer by then. It
//     cannot overtake a refused batch.
//   - A handler's error closes the connection after the responses to earlier requests. The client retries the
//     rest.
//
// Fetch and ListOffsets go through their partitions on one goroutine, and add another whenever the backend
// reports that a read has to wait. A fetch divides its size limit and its memory among the partitions before it
// reads them.
//
// Overlapping requests and concurrent reads both need every layer to opt in; see package plugin.
//
// # Timeouts
//
// read_timeout counts from a request's first byte. It and write_timeout grow by 1 s per MiB. Every 8 KiB transferred
// extends a deadline by one second, up to its timeout from the present. That does not apply before authentication, or
// while the request holds memory that others wait for, beyond the shares of responses. A request that is being read
// keeps its extensions if the only waiters are Produce requests that are still arriving.
//
// # Eviction
//
// A listener accepts at most 16,000 connections per second.
//
// A connection is pending until it has sent its first request and, where required, authenticated. Only pending
// connections can be evicted. When a new connection arrives and max_connections is reached, the first rule that
// fits applies:
//
//  1. If the oldest pending connection is more than 5 s old, it is evicted.
//  2. If one address has at least 16 pending connections, and at least twice as many as the new connection's
//     address, its oldest one is evicted. The address with the most goes first. This stops a few addresses from
//     locking out the others.
//  3. Otherwise the new connection is closed.
//
// At max_connections_per_address, a new connection replaces its address's oldest pending one, if that is older than
// first_request_timeout.
//
// Connections from trusted proxies count as one address, without per-address limits, until their PROXY header
// names the client.
//
// A flood from thousands of addresses can still hold every slot for 5 s at a time.
//
// # Handshake throttling
//
// TLS handshakes and password checks together use at most about half of the processors, and one address's
// handshakes a quarter, but always at least one. Addresses are served in turn, after requests of connected
// clients. A handshake holds no slot while it waits for its client.
//
// An address is throttled when at least eight of its recent handshakes, and more than half, have failed: the
// client disconnected, stalled or broke the protocol before its first request was served. Failures that the
// gateway caused do not count. Wrong credentials count only while the address uses more than 32 slots of
// package sasl's failure limit, or if that is disabled. A connection that waits for its first use after the
// handshake counts as stalled, because a flood of handshakes looks the same. Once it is older than
// first_request_timeout, it no longer counts.
//
// All throttled addresses share a sixteenth of the capacity. Once the oldest has waited 8 s, the newest is
// served first, because the older clients have usually given up.
//
// # Waiting producers
//
// A Produce request can wait for the producers' share of memory_budget, for memory, and for the backend. The
// comment in admission.go says why, in which order and for how long.
//
// # Slow consumers
//
// A Fetch response stays in memory until its client has read it, and its records are charged at twice their
// size. An eighth of memory_budget is reserved for reading ahead, and Fetch responses share half of the rest.
// With the default budget, the next Fetch response depends on the memory that the others hold:
//
//   - Less than half of their share (112 MiB): What it asks for, up to the rest of that half.
//   - More: 1/32 of the free share, but at least one batch.
//   - The whole share (224 MiB): Up to about 30 KiB of records at once. A larger batch waits up to budget_wait;
//     after that, the response has no records and the consumer fetches again.
//
// The other half stays available to other requests, except for a single batch that is larger than the share.
// Requests that need less than 64 KiB never wait.
//
// Other responses, such as Metadata, cannot shrink. Once encoded, such a response holds only its own size.
// Together they have an allowance of a quarter of the other half (56 MiB). A client has one second to read a
// response that exceeds the allowance. After that, the gateway disconnects it as soon as another request waits
// for memory, and counts that as a write_timeout.
//
// A TLS connection takes up to an estimated 50 KB outside the budgets, and fetch sessions up to 64 MiB. Under a
// cgroup's limit, which is the lower of memory.max and memory.high,
// Go's soft limit is 90% of it, and the default memory_budget never falls below 164 MiB. An
// explicit memory_budget, GOMEMLIMIT or GOGC takes precedence.
//
// The heap may grow to five times its live size while that stays below seven eighths of memory_budget, and
// always to twice. Garbage from a load peak is collected about ten seconds later. Go's soft limit follows the
// cgroup's within 30 s.
//
// # File descriptors
//
// Besides max_connections and the store's files, the gateway needs 128 descriptors for the admin listener, 32 for
// itself, one for each listener, and with Iggy the sum of iggy.connections and sasl.iggy.max_logins. Under a low
// limit, segment files get up to a quarter of what is left. An explicit storage.open_files can take three quarters of
// it, and an explicit max_connections all but 16.
//
// # PROXY headers
//
// Versions 1 and 2 are accepted. A trusted host that sends no header, or LOCAL or UNKNOWN, is itself the
// client. The gateway closes a connection whose header is malformed, takes over 5 s, or comes from an untrusted
// address. The top-level proxy_protocol.trusted applies to every Kafka listener without a list of its own, and
// the admin listener skips the headers of those proxies.
package server
