// Package iggytest starts Iggy servers for tests. A server is either real, and runs as a separate process, or a fake
// (the "stand-in"), which speaks enough of the protocol for the gateway and can inject faults.
//
// This package is for tests that run a gateway or a plugin on the Iggy backend.
//
// Each, EachVersion and EachCluster run a test against both, and skip a real server that has no binary. Package
// standintest is the fake server with its faults, and its documentation lists where it differs from the real ones. A
// real server's SmallDisk needs unshare, and skips the test where that is not allowed.
//
// Native is an operator's client for any of them: it writes, renames and changes partitions. Package sdktest has a
// client with the methods of Iggy's Go SDK.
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
// Each version has a fake, and a variable that names the binary of its real server:
//
//	V010            0.10.0         IGGY_SERVER_0_10
//	V09             0.9.0          IGGY_SERVER_0_9
//	V08             0.8.0          IGGY_SERVER, or iggy-server on PATH
//	V09Prerelease   0.9.0-edge.5   IGGY_SERVER_0_9_PRERELEASE; only for opening the data that was recorded on it
//
// The option At selects a version. Without it, a server has the version in IGGY_TEST_VERSION (default 0.10), so
// any test can run against any version. make test-iggy runs those that use a real server once for each. A test
// of one version's behavior uses OnlyAt or EachAt, and a test that cannot run on 0.8 uses ClusterVersion.
//
//	IGGY_TEST_VERSION=0.9 go test ./core/backend/iggy/...
//
// The tests whose names begin with TestAgree run the same assertions against the fake and the real server. Where the
// two differ, the fake is wrong. make test-rust also runs Apache's Rust client against the fake of 0.10.
//
// A real server has one shard, or as many as IGGY_TEST_SHARDS says.
//
// FormatFor chooses iggy.format by the test's name. IGGY_TEST_FORMAT forces one.
package iggytest
