// Package vsr is the driver for Iggy 0.10, which speaks version 0.12.2 of Iggy's Viewstamped Replication (VSR)
// protocol. It also serves Iggy 0.9. What only that server needs is in the files whose names begin with v09, and v09.go
// lists its differences. A reader of the path for 0.10 can skip them.
//
// The layers, from the bottom:
//
//   - frame: the 256-byte header.
//   - codec: request and response bodies, in each server's dialect.
//   - node: the connections and sessions of one server.
//   - cluster: the nodes and their metadata leader.
//   - This package: the driver's methods. exchange.go sends a request and interprets its response, and routes.go finds
//     a partition's primary. v010.go has what 0.10 does differently from 0.9. barrier.go and leader.go guard against
//     the stale reads of a cluster.
//
// # Terms
//
// The metadata (streams, topics, users and sessions) and each partition are replicated separately. Each has one node
// that accepts its writes: the "leader" for the metadata, and the "primary" for a partition. A "change" is a write to
// the metadata. A "barrier" is a write that the driver sends only for its order: once a node has responded to it,
// that node has applied all earlier writes. A "shard" is a thread of a server, with its own connections and
// partitions. Package driver defines "unanswered" and "settle".
//
// # Sessions
//
// A session outlives its connection, and a new connection continues it. The driver logs out after a password check and
// when it stops. Pings succeed without a session, so idle connections send GetMe instead.
//
// Iggy holds at most 8,192 sessions, so each gateway checks at most one correct, uncached password a second, after a
// burst of 1,000. With many users, gateways or partitions, raise sasl.iggy.cache_time or use SCRAM.
//
// # Writes
//
//   - A write counts only if the response proves its commit, and names the expected incarnation of the partition. So
//     requests for a deleted topic never reach a new one of that name.
//   - The table in driver/codes.go says what each error code proves. Any other code leaves a send unanswered.
//   - An unanswered send may be stored later, even on a single server. The caller fences it before it sends the messages
//     again. The driver does not rely on Iggy's deduplication.
//   - A change without a final result is repeated with the same bytes in the same session, and Iggy executes it once.
//     Every deletion needs that, because its first response is error 57. A deletion of segments is never repeated.
//   - Every topic that the gateway creates gets durability=persisted, because Iggy recovers no other messages after a
//     crash. Native clients have to set that for their own topics.
//
// # Reads
//
// A poll for several messages returns at most driver.MaxPollBytes, or one larger message. A poll for one message
// cannot report a failed read, and is empty then; empty.go tells that from an empty log. Waiting polls report the
// messages of native clients (watch.go).
//
// A partition whose polls keep being refused fails its requests at once, so that it delays no other (v010_refusals.go).
//
// A single server shows every write that it has acknowledged. On a cluster, any node answers reads of the metadata from
// what it has applied so far, and a primary may have been replaced without knowing. There, the driver trusts a read only
// as follows:
//
//   - First use of a partition, and journal replay: A barrier comes first. It stores an external offset for the
//     consumer group kafka-gateway-barrier, which the driver creates on each topic. That also works in an empty
//     partition, and does not hold back retention.
//   - A poll: It must reach the highest offset that the driver knows. Otherwise the driver sends a barrier and polls
//     again. A log that is still too short has lost records.
//   - A missing topic or user, a changed list of topics, or a password: It is read from a node that has just committed a
//     change. That change deletes a personal access token named kafka-gateway-barrier, which must not exist.
//
// # Clusters
//
// The number of nodes that must be reachable depends on the size of the cluster:
//
//	Nodes              2  3  4  5  6  n above 6
//	A write needs      2  2  2  3  3  3
//	An election needs  2  2  3  3  4  n − 2
//
// /readyz fails while fewer nodes are reachable than a write needs.
//
// The addresses in iggy.address are seeds. The gateway connects to the addresses that the cluster advertises
// (advertised_address or ip in its cluster.nodes). Startup, password checks and doctor need a quorum. Without
// one, and during an election, clients get retriable errors. The iggy_cluster_* metrics show the nodes.
//
// CreateTopics accepts a replication factor up to the number of nodes, which is also the default. It cannot be changed.
// In a response to Kafka's Metadata request, a partition's list of replicas names the gateway once for each node that
// stores the topic.
//
// # Adding a server release
//
// Iggy accepts only the protocol versions within its range, patch level included. If a release still accepts 0.12.2,
// only the last two steps are needed.
//
//  1. Add a codec.Dialect, and teach codec.DialectOf, node.ProtocolOf, driver.Protocol and driver.UnsupportedError its
//     range. Check its layouts against Apache's crate (codec/testdata/golden).
//  2. Add a version (version.go) in a file that is named after the release. Code above the driver learns of a difference
//     only through driver.Capabilities.
//  3. In the server's source, find every error that it can return for the driver's requests, and add the new ones to
//     driver/codes.go.
//  4. Give the files that only the older release still needs its version as a prefix.
//  5. Add the release to package iggytest, whose tests compare the fake with the real server, and run make test-iggy.
//     doctor --self-test checks a server too. It writes about 5 MiB to a stream named kafka-gateway-self-test-*, which
//     stays if doctor is killed or loses the server.
//  6. Add it to Capabilities.TestedVersions, and record the gateway's data on it (internal/test/compat).
package vsr
