// Package iggytest starts Iggy servers for tests. A server is either real, and runs as a separate process, or a fake
// (the "stand-in"), which speaks enough of the protocol for the gateway and can inject faults.
//
// This package is for tests that run a gateway or a plugin on the Iggy backend.
//
// Each, EachVersion and EachCluster run a test against both, and skip a real server that has no binary. Package
// standintest is the fake server with its faults. A
// real server's SmallDisk needs unshare, and skips the test where that is not allowed.
//
// Native is an operator's client for any of them: it writes, renames, purges and changes partitions.
//
// A real server stops when its test ends, or when the test binary exits for any reason. Kill and Stop return
// only after the port is closed, because Iggy would let a second server share it.
//
//	server := iggytest.StandIn(t)
//	lost := server.Inject(standintest.Fault{Code: wiretest.SendMessages, Nth: 3, Kind: standintest.CutAfter})
//	...
//	<-lost.Struck() // the third send is in the log, and its response was never sent
//
// # Versions
//
//   - V08 is the real server in IGGY_SERVER, or iggy-server on PATH, and a fake of 0.8.0.
//   - V09 is the real server in IGGY_SERVER_0_9, and a fake of 0.9.0.
//   - V010 is the real server in IGGY_SERVER_0_10, and a fake of 0.10.0 as documented. Protocol and
//     OldestProtocol change the versions that it accepts.
//
// The option At selects a version. Without it, a server has the version in IGGY_TEST_VERSION (default 0.10), so
// any test can run against any version. make test-iggy runs those that use a real server once for each. A test
// of one version's behavior uses OnlyAt or EachAt.
//
//	IGGY_TEST_VERSION=0.8 go test ./core/backend/iggy/...
//
// A real server has one shard, or as many as IGGY_TEST_SHARDS says.
//
// FormatFor chooses iggy.format by the test's name. IGGY_TEST_FORMAT forces one.
//
// Cutting a real prerelease node off from its peers corrupts its replicas even without a gateway, as
// TestStressReplicasDivergeWithoutGateway shows. The history checker therefore does that only with
// KAFKA_GATEWAY_TEST_ALL_FAULTS=1.
//
// # The fake of server 0.10
//
// This fake is written from the 0.10 manual and Apache's Rust crates, and shares no code with the gateway's
// driver. It has not been compared with a real server, and Real has never started one: its settings come from
// the manual. TestAgree010… makes that comparison when IGGY_SERVER_0_10 is set. make test-rust runs Apache's
// Rust client against the fake.
//
//   - Sessions: Outlive connections and restarts. They end with a logout, with the user's deactivation or
//     deletion, or silently after 36 s without a request. Ended ones count against the limit of 8,192 until
//     every partition has retired them.
//   - Repeated writes: Get the first result. A deletion takes effect at once, but its first response is status
//     57.
//   - Durability: A kill loses the receipts of topics that are not persisted, and their sends since the last
//     Stop.
//   - Protocol rules: A wrong header, batch or poll limit is dropped or gets status 3. A failed test logs the
//     broken rules.
//   - Cluster: Each partition has its own members, primary and elections. A node that is cut off keeps its old
//     view, serves stale reads and never responds to writes.
//
// Where the sources are silent, the fake takes the choice that is harder for a client:
//
//   - Each log keeps a session's last five receipts. Any other request number below the highest gets status 85.
//   - Only a partition's primary serves polls, and only its members give its route. Other nodes answer 89 and
//     58.
//   - A new primary hides the last 100 ms of its predecessor's writes until it commits one itself.
//   - A node hides topics that are less than 100 ms old, unless the request demands that metadata position.
//   - Option values must have their canonical kind. Iggy also parses text.
//
// Its consumer groups have no members, and only name external offsets. It has no metadata change feed. A stream
// reports whether it has a key, but nothing is encrypted.
package iggytest
