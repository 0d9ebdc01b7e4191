//go:build synctests

package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// recreateDrill gives a replica an error that only an operator can remove.
func (s *scene) recreateDrill() {
	s.t.Helper()
	s.must(s.source, "topics delete drill")
	s.must(s.source, "topics create drill")
	s.awaitError(s.replica, "recreated")
}

// awaitPhase is awaitState for a replica that need not be healthy.
func (s *scene) awaitPhase(state replicastatus.State) replicastatus.Status {
	s.t.Helper()
	return s.awaitStatus(s.replica, "the state "+string(state), func(status replicastatus.Status) bool { return status.State == state })
}

// interruptFinish leaves the replica waiting for a command that has gone.
func (s *scene) interruptFinish() {
	s.t.Helper()
	_, stop := s.background("migrate finish --observe 20s" + s.sides())
	s.awaitPhase(replicastatus.Waiting)
	require.Error(s.t, stop())
}

func TestProblemsOutlastTheRunThatFoundThem(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		damaged := corrupt(s.replica)
		s.copyPrecious()
		s.commit(s.source, "orders", 1, "moved")
		s.awaitCopied(s.replica)
		s.commit(s.replica, "orders", 2, "moved")
		damaged.Store(true)
		s.restart(s.replica)
		s.awaitError(s.replica, "the copy is damaged")
		s.recreateDrill()
		requireProblems := func(state replicastatus.State, errors string) {
			t.Helper()
			status := s.awaitPhase(state)
			require.False(t, status.Healthy(), state)
			for _, metric := range []string{errors, "stale_topics 1", "skipped_groups 1"} {
				require.Contains(t, s.metrics(s.replica), "kafka_gateway_migrate_"+metric+"\n", state)
			}
		}
		requireProblems(replicastatus.Following, "errors 2")

		s.interruptFinish()
		requireProblems(replicastatus.Waiting, "errors 2")

		s.source.Stop() // so that the next run makes no verdict
		s.awaitError(s.replica, "replica.source cannot be used")
		requireProblems(replicastatus.Following, "errors 3")
		_, body := s.get(s.replica, "/replicaz")
		require.NotContains(t, body, "is in charge")

		damaged.Store(false)
		s.start(s.source)
		require.Contains(t, s.problems(), "recreated")
		s.must(s.replica, "topics delete orders drill")
		s.awaitCopied(s.replica)
	})
}

func TestRecreatedTopicFailsTheProbeUntilItIsPromoted(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.start(s.replica)
		s.awaitCopied(s.replica)
		s.recreateDrill()
		s.interruptFinish()
		status := s.awaitPhase(replicastatus.Waiting)
		require.False(t, status.Healthy())

		s.source.Stop()
		s.migrate("promote --topics drill")
		time.Sleep(5 * time.Second)
		_, body := s.get(s.replica, "/replicaz")
		require.NotContains(t, body, "drill")
		require.Contains(t, body, "orders")
	})
}

func TestInterruptedFinishIsNoPromotion(t *testing.T) {
	for name, promoted := range map[string]string{"of nothing": "", "after an earlier one": "drill"} {
		t.Run(name, func(t *testing.T) {
			embedded(t, func(t *testing.T, s *scene) {
				s.produce(s.source, "orders", "one")
				s.start(s.replica)
				s.awaitCopied(s.replica)
				mirrors := "orders drill"
				if promoted != "" {
					s.migrate("promote --topics " + promoted)
					s.awaitCopied(s.replica)
					mirrors = "orders"
				}
				s.interruptFinish()
				s.must(s.replica, "topics delete "+mirrors)
				require.Contains(t, mirrorsOf(s.awaitCopied(s.replica)), "orders")
				s.requireEqual(s.source, s.replica, "orders")
				require.NotContains(t, s.replica.Warnings(), "was promoted")
			})
		})
	}
}
