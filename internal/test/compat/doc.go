// Package compat holds the tests that keep upgrades safe. It has no other code.
//
// Each directory in testdata is a recording of one release: its configuration
// keys, commands, routes and metrics, the data that it stored, what it
// returned for that data, and the calls between its gateways. The tests run the
// current gateway as a process and compare it with every recording. A recording
// never changes.
//
// With the build tag clients, the tests also take releases from the Git history.
// They run their gateways on later data, and the latest one's examples against the working tree.
// `make test-upgrade` has the tests of the latest release.
//
// To record the working tree, or with -gateway and -source another release:
//
//	IGGY_SERVER=/path/to/iggy-server go test ./internal/test/compat -run TestRecord -record NAME
//
// docs/upgrading.md states the promises, and internal/storage/format lists the formats.
// docs/prereleases.md has the steps for an upgrade from a version before 1.0.0, and for a return to one.
package compat
