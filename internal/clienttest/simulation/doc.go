// Package simulation checks safety and availability in seeded runs of whole deployments, in
// virtual time. Its tests need the build tag synctests; see README.md.
//
// This package is for contributors, who run its tests.
package simulation
