//go:build synctests

package simulation

import (
	"context"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// slowDisk makes each write take what is 1.25 or 2 s at the default lease time. It gets there in
// steps, or at once if there is one.
func slowDisk(steps time.Duration) func(target) effect {
	return func(t target) effect {
		lease, lost := t.run.plan.Lease, t.leasesLost()
		write := lease / pick[time.Duration](t.random, 8, 5)
		for step := range steps {
			t.run.Iggy.SetWriteTime(write * (step + 1) / steps)
			if t.run.pair {
				time.Sleep(lease / 10)
			} else {
				t.fetchOffsetsFor(lease / steps)
			}
		}
		return effect{func() {
			t.run.Iggy.SetWriteTime(0)
			assert.True(t.run.t, t.run.pair || t.leasesLost() == lost, "a slow disk has cost a lease")
		}, iggyReturns, t.hits(t.run.Iggy, true)}
	}
}

// fetchOffsetsFor requires that the coordinator keeps serving requests that need no write.
func (t target) fetchOffsetsFor(length time.Duration) {
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(t.run.plan.Lease / 20) {
		response, err := t.controller.Call(t.run.t.Context(), &kmsg.OffsetFetchRequest{Version: 7, Group: "slow"})
		if err == nil {
			err = kerr.ErrorForCode(response.(*kmsg.OffsetFetchResponse).ErrorCode)
		}
		if !assert.NoError(t.run.t, err, "OffsetFetch refused on a slow disk") {
			return
		}
	}
}

// resetPeers is a proxy between all gateways that restarts. It may take longer where Iggy shows who is alive.
func resetPeers(t target) effect {
	p, lost := t.run.plan, t.leasesLost()
	length := max(p.Lease/10, 400*time.Millisecond)
	if !p.Cluster && p.Iggy != iggytest.V010 {
		length = pick(t.random, length, p.Lease*2/5)
	}
	restarted := t.run.Intercept("", func(context.Context, *sim.Call) error { return sim.ErrRefused })
	for i, a := range t.run.Gateways {
		for _, b := range t.run.Gateways[:i] {
			t.run.Network.Reset(a.IP, b.IP)
		}
	}
	time.Sleep(length)
	restarted()
	time.Sleep(p.Lease / 2) // a revoked gateway notices when it next calls
	assert.True(t.run.t, t.run.pair || t.leasesLost() == lost, "a short reset has cost a lease")
	return effect{func() {}, atOnce, func() bool { return true }}
}

// leasesLost counts how often any gateway has lost a lease.
func (t target) leasesLost() (count int) {
	for _, g := range t.run.Gateways {
		count += strings.Count(g.Warnings(), "the gateway has lost its")
	}
	return count
}
