// Package faults kills and pauses a gateway and the Iggy server behind it, each a process of its own, under the
// load of producers and of a consumer group, and looks for what was lost, doubled or left standing.
//
// This package is for contributors, who run its tests.
//
// KAFKA_GATEWAY_TEST_ROUNDS is the number of kills (default 3; 30 takes minutes), KAFKA_GATEWAY_TEST_PAUSE how
// long Iggy is paused at least (default 5s).
//
// The tests need the real server (IGGY_SERVER). With the build tag stress they also run against the fake server.
package faults

import ()
