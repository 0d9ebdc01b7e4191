// Package vsr is the driver for Iggy's Viewstamped Replication (VSR) protocol: version 0.11 of
// Iggy 0.9, and 0.12.2 of Iggy 0.10. It also supports the prereleases of 0.9.0, whose topic options differ.
//
// The layers, from the bottom:
//
//   - frame: the 256-byte header.
//   - codec: request and response bodies, in each server's dialect.
//   - node: the connections and sessions of one server.
//   - cluster: the nodes and their metadata leader.
//   - This package: the driver's methods. Driver.exchange chooses the node for a request.
//     barrier.go and leader.go guard against the stale reads of a cluster, and v09_revoke.go against late
//     writes. version.go has what the two servers do differently.
//
// # Terms
//
// The metadata (streams, topics, users and sessions) and each partition are replicated separately. Each has one node
// that accepts its writes: the "leader" for the metadata, and the "primary" for a partition. A "change" is a write to
// the metadata. A "barrier" is a write that the driver sends only for its order: once a node has responded to it,
// that node has applied all earlier writes. A "shard" is a thread of a server, with its own connections and
// partitions. Package driver defines "unanswered" and "settle".
//
// # Server versions
//
// Requests to 0.9 (protocol 0.11) are compared byte for byte with those of the Python client apache-iggy 0.9.0,
// and those to 0.10 (protocol 0.12.2) with Apache's crate (codec/testdata/golden). What only the 0.9.0 release
// or 0.10 has follows their documentation, and is tested on the fakes of package iggytest. Iggy 0.10 differs as
// follows:
//
//   - Sessions: A new connection continues its session. The gateway logs out after a password check and when it
//     stops. Pings succeed without a session, so idle connections send GetMe.
//   - Acknowledgements: A write counts only if the response proves its commit, and names the expected
//     partition. Any other response gives a retriable error.
//   - A send without a response: It is fenced before it is repeated, even on a single server. The gateway does
//     not rely on Iggy's deduplication.
//   - A topic change without a final result: The gateway repeats the same bytes in the same session, and Iggy
//     executes them once. Every deletion needs that, because its first response is error 57. So does a change
//     on 0.9 that arrives during another commit. A deletion of segments is never repeated.
//   - A recreated topic: Requests for the old topic never reach the new one.
//   - Reads: Only waiting polls have a byte limit.
//
// # Operating these versions
//
// A server after 0.10 works only if it still accepts protocol 0.12.2. doctor --self-test writes about 5 MiB to
// a stream named kafka-gateway-self-test-*, which stays if doctor is killed or loses the server.
//
// Iggy 0.10 holds at most 8,192 sessions, so there each gateway checks at most one correct, uncached password a
// second, after a burst of 1,000. With many users, gateways or partitions, raise sasl.iggy.cache_time or use
// SCRAM.
//
// For iggy.durability write, a topic gets the option messages_required_to_save=1. For fsync, and always on
// 0.10, it also gets durability=persisted, or enforce_fsync=true on a prerelease. Native clients have to set
// these for their own topics. On a cluster, the gateway sets durability=persisted whenever the server offers
// it.
//
// # Stale reads
//
// On a cluster, any node answers reads from what it has applied so far, and a primary may have been replaced
// without knowing. The gateway therefore trusts a read only as follows:
//
//   - First use of a partition, and journal replay: A barrier comes first: a write that a quorum commits, after
//     which the primary shows all earlier writes.
//   - A poll: It must reach the highest offset that the gateway knows. Otherwise the gateway sends a barrier
//     and polls again.
//   - The only message of a partition, on Iggy 0.9: A node can serve a log's first message before it is committed,
//     but its statistics count only committed messages. So those of the polled node must count the message.
//   - An empty partition, on Iggy 0.9: It has no barrier, so all nodes must report it empty. A lost node stops
//     counting after four times iggy.request_timeout, if enough are left for an election.
//   - A missing topic or user, a changed list of topics, or a password: It is read from a node that has just
//     committed a metadata write.
//
// On Iggy 0.9, a partition's barrier stores and deletes an offset for the Iggy consumer kafka-gateway-barrier.
// On Iggy 0.10, it stores an external offset for a consumer group of that name, which the gateway creates on
// each topic. That also works in an empty partition, and does not hold back retention. The metadata write
// deletes a personal access token of that name, which must not exist.
//
// If the gateway is killed during a barrier on 0.9, that consumer offset holds back the partition's retention until
// the next start. A log that is still too short after a barrier has lost records. A response that repeats an offset
// is rejected.
//
// # Operating a cluster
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
// CreateTopics accepts a replication factor up to the number of nodes. Iggy 0.9 stores every topic on all nodes
// anyway. On 0.10 the factor counts, cannot be changed, and defaults to all nodes. In a response to Kafka's
// Metadata request, a partition's list of replicas names the gateway once on 0.9, and on 0.10 once for each node that
// stores the topic.
//
// # Faults of a cluster of 0.9.0-edge.5
//
// Besides those in the manual, a cluster of the prerelease 0.9.0-edge.5 has these faults:
//
//   - Iggy does not report how far a node is behind. A second failure before it has caught up can stop a
//     partition's writes even after the failed node is back, with partition repair stalled in Iggy's log.
//   - If the leader fails while only one other node has the last metadata write, which may be a login or a
//     logout, the other two can stop accepting logins and topic changes. Iggy then logs dropping out-of-order
//     prepare.
//   - A restarted node can refuse logins for over a minute, or exit with interior WAL corruption. The gateway
//     uses the others.
//
// # Other faults of 0.9.0-edge.5
//
//   - Behind a partly written batch, it acknowledges messages that nobody can read. The gateway reads back each
//     partition's first send after a reconnection.
//   - A new topic reuses a deleted one's ID, and briefly returns its messages. The gateway waits for new
//     partitions, and native clients should wait a few seconds.
//   - It keeps the files of a deleted topic if it stops too soon; see v09_leftovers.go. While the gateway clears
//     them, Iggy logs two rejected consumer offsets for each partition.
//   - A login does not tell an inactive user from a wrong password, so the gateway audits a wrong password.
//   - The released Python client cannot create topics. The gateway can create them instead.
package vsr
