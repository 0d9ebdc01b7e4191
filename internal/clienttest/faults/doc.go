// Package faults is empty. It remains because releases have its import path.
//
// This package is for contributors, who find the tests of kills and pauses in internal/clienttest/failover.
package faults
