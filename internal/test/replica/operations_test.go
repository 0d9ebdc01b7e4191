//go:build synctests

package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// eachReplica runs a test with one gateway, and with two active ones.
func eachReplica(t *testing.T, test func(*testing.T, *scene)) {
	for name, spec := range map[string]sim.Spec{"embedded": {Embedded: true}, "active": {Mode: sim.Active, Gateways: 2, Iggy: iggytest.V010}} {
		t.Run(name, func(t *testing.T) { sim.Run(t, func(t *testing.T) { test(t, newScene(t, spec)) }) })
	}
}

func TestStartupTopicsWaitForThePromotion(t *testing.T) {
	eachReplica(t, func(t *testing.T, s *scene) {
		for _, g := range s.replicas {
			g.Config.StartupTopics = app.StartupTopics{"orders": {Partitions: 5}, "extra": {}}
			s.start(g)
		}
		last := s.replicas[len(s.replicas)-1]
		time.Sleep(time.Minute)
		s.restart(last)
		time.Sleep(time.Minute)
		topics := s.must(last, "topics list")
		require.Regexp(t, `orders +3 `, topics)
		require.NotContains(t, topics, "extra")
		require.NotContains(t, last.Warnings(), "startup_topics")

		s.migrate("promote")
		s.restart(last)
		time.Sleep(time.Minute)
		require.Contains(t, s.must(last, "topics list"), "extra")
		require.Contains(t, last.Warnings(), "partitions is 3, not 5")
	})
}

func TestClusterHealthOfAReplica(t *testing.T) {
	eachReplica(t, func(t *testing.T, s *scene) {
		for _, g := range s.replicas {
			s.start(g)
		}
		last := s.replicas[len(s.replicas)-1]
		time.Sleep(time.Minute)
		require.Regexp(t, `OK +replica +it has the state following`, s.must(last, "cluster health"))

		s.source.Kill()
		time.Sleep(3 * time.Minute)
		out, err := s.run(t.Context(), "cluster health -b "+last.Address())
		require.Error(t, err)
		require.Regexp(t, `OK +partitions (?s:.*)FAIL +replica +.*not known to have all records`, out)
		require.NotRegexp(t, `OK +replica`, out)

		s.migrate("promote")
		s.awaitState(last, replicastatus.Promoted)
		require.Contains(t, s.must(last, "cluster health"), "it has the state promoted")
	})
}
