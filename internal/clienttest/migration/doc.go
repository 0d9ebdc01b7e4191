// Package migration tests kafka-gateway migrate as a user runs it: as a process, between servers
// that are processes too, while a producer writes and each of them is killed in turn.
//
// This package is for contributors, who run its tests.
package migration
