package faults

import (
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// The coordinators that a gateway can have.
const (
	memory  = "memory"
	durable = "durable"
)

// servers runs a test with one or more Iggy servers. They leave data in the page cache, which survives kill -9.
type servers func(t *testing.T, test func(t *testing.T, iggy iggytest.Server))

// realServer runs a test with the real server, and skips it where there is none.
func realServer(t *testing.T, test func(t *testing.T, iggy iggytest.Server)) {
	test(t, iggytest.Real(t, iggytest.NoFsync()))
}

// eachServer runs a test with the fake server and, where there is one, with the real server.
func eachServer(t *testing.T, test func(t *testing.T, iggy iggytest.Server)) {
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) { test(t, start(t, iggytest.NoFsync())) })
}

// eachCoordinator runs a test with each coordinator.
func (with servers) eachCoordinator(t *testing.T, test func(t *testing.T, iggy iggytest.Server, coordinator string)) {
	for _, coordinator := range []string{memory, durable} {
		t.Run(coordinator, func(t *testing.T) {
			with(t, func(t *testing.T, iggy iggytest.Server) { test(t, iggy, coordinator) })
		})
	}
}
