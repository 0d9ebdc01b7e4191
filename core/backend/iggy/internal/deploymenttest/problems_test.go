//go:build synctests

package deploymenttest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/internal/util/network"
)

// clusterProblems returns the list as the gateway's console gets it.
func (n *node) clusterProblems() (listed []string) {
	for _, p := range problem.Of(n.store()).ClusterProblems(n.t.Context()) {
		listed = append(listed, fmt.Sprintf("%s at %d: %s", p.Kind, p.Gateway, p.Subject()))
	}
	return listed
}

func TestEveryViewHasTheProblemOfAnotherGateway(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, _, p := c.pair()
		require.Empty(t, a.clusterProblems())
		c.failToSave(b, p)
		subject := fmt.Sprint("t/", p.Index)
		const message = ": takes no records, because the Iggy server failed to write to its disk"

		require.Equal(t, []string{"storage_failed at 2: " + subject}, a.clusterProblems())
		require.Equal(t, 1.0, b.metric("problems", "storage_failed"))
		out, err := c.command(t.Context(), "cluster health", a)
		require.Error(t, err)
		require.Regexp(t, "FAIL partitions "+subject+message+" since [-0-9T:]+Z; free disk space and restart", out)
		report := doctor.Examine(network.With(t.Context(), c.Clients), doctor.Setup{Bootstrap: []string{a.Address()}})
		require.False(t, report.Healthy())
		require.Contains(t, fmt.Sprint(report), "problems fail "+subject+message)
	}, on(iggytest.V08))
}

func TestProblemsOfGateways(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, _, _ := c.pair()
		heal := c.Intercept("watchdog.Problems", func(context.Context, *sim.Call) error { return sim.ErrRefused })
		require.Equal(t, []string{"unknown at 2: gateway 2"}, a.clusterProblems())
		heal()

		b.Kill()
		c.Settle()
		require.Empty(t, a.clusterProblems(), "a failover")
		time.Sleep(time.Minute)
		require.Equal(t, []string{"gateway_down at 2: gateway 2"}, a.clusterProblems())
		b.start()
		time.Sleep(10 * time.Second)
		require.Empty(t, b.clusterProblems())
	})
}

func TestLostStartIsFoundWithoutAReader(t *testing.T) {
	eachFakeSite(t, purgingVersions, func(t *testing.T, s *site) {
		s.populate()
		time.Sleep(time.Minute)
		require.Empty(t, s.controller.clusterProblems())
		require.NoError(t, s.Iggy.Expire("kafka", "t", 1, 2))
		time.Sleep(time.Minute)
		require.Regexp(t, `^\[lost_records at \d: t/1\]$`, fmt.Sprint(s.controller.clusterProblems()))
		out, err := s.command(t.Context(), "cluster health", s.controller)
		require.Error(t, err)
		require.Contains(t, out, "FAIL partitions t/1: has lost its first records")

		s.accept()
		s.restart(func() {})
		time.Sleep(time.Minute)
		require.Empty(t, s.controller.clusterProblems())
	})
}
