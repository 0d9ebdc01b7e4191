// Package compat holds the tests that keep upgrades safe. It has no other code.
//
// Each release in releases.txt has a recording in testdata, under its commit: the data that it stored, and what it
// returned for that data. Recorded data never changes, and is never deleted. The latest release's recording also has its
// configuration keys, commands, routes and metrics, and the calls between its gateways. The tests run the current
// gateway as a process and compare it with every recording.
//
// With the build tag clients, the tests also take the latest release from the Git history. They run its gateway on the
// working tree's data, and its examples against the working tree. `make test-upgrade` runs them.
//
// To record the working tree, or with -gateway and -source another release:
//
//	IGGY_SERVER_0_10=/path/to/iggy-server go test ./internal/test/compat -run TestRecord -record NAME
//
// docs/upgrading.md states the promises, and internal/storage/format lists the formats.
package compat
