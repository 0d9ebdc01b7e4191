package nodehealth

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/health/restartcheck"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// state is what a fake cluster reports.
type state struct {
	nodes            backend.StorageNodes
	partition        driver.Placement
	returning        []string
	listErr, scanErr error
	journalRefused   bool
}

// fake is a cluster of three nodes, with one partition.
type fake struct {
	driver.Refusals
	mu sync.Mutex
	state
	scanned []string // the streams of the last scan
}

func newFake() (*fake, *Monitor) {
	f := &fake{state: state{
		nodes: backend.StorageNodes{
			{Name: "n0", Address: "a:1", Reachable: true, Leader: true}, {Name: "n1", Address: "b:1", Reachable: true}, {Name: "n2", Address: "c:1", Reachable: true},
		},
		partition: driver.Placement{Topic: driver.Topic{Stream: "s", Name: "t"}, Copies: 3},
	}}
	return f, New(f, func() []string { return []string{"own", "own"} })
}

func (f *fake) change(change func(*state)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.state)
}

func (f *fake) now() (s state) {
	f.change(func(current *state) { s = *current })
	return s
}

func (f *fake) Capabilities() driver.Capabilities {
	return driver.Capabilities{Cluster: f, Replicas: f, Refusals: f}
}
func (f *fake) StreamNames(context.Context) ([]string, error) { return []string{"s"}, f.now().listErr }
func (f *fake) Up() bool                                      { return f.Status().Reachable() > 1 }
func (f *fake) Status() backend.StorageNodes                  { return f.now().nodes }
func (f *fake) Returning() []string                           { return f.now().returning }
func (f *fake) PriorityRefused() bool                         { return f.now().journalRefused }

func (f *fake) Placements(_ context.Context, streams []string, _ bool) ([]driver.Placement, error) {
	f.scanned = streams
	return []driver.Placement{f.now().partition}, f.now().scanErr
}

func TestRestartVerdicts(t *testing.T) {
	cases := map[string]struct {
		change      func(*state)
		safe, final bool
		reason      string
	}{
		"healthy":    {change: func(*state) {}, safe: true, reason: "all 3 Iggy nodes respond, and all replicas of 1 Iggy partition are in sync"},
		"one copy":   {change: func(s *state) { s.partition.Copies = 1 }, safe: true, reason: "pause while one of their nodes is down: s/t/0"},
		"lost copy":  {change: loseOnlyCopy, safe: true, reason: "only one copy: s/t/0 (on n2); " + unservedRemedy},
		"node down":  {change: func(s *state) { s.nodes[2].Reachable = false }, reason: "cannot reach Iggy's node n2 at c:1"},
		"no leader":  {change: func(s *state) { s.nodes[0].Leader = false }, reason: "no leader"},
		"returning":  {change: func(s *state) { s.returning = []string{"n1"} }, reason: "only just connected to Iggy's node n1"},
		"behind":     {change: func(s *state) { s.partition.Behind = []string{"n1"} }, reason: "s/t/0 (on n1)"},
		"no primary": {change: func(s *state) { s.partition.Behind = []string{"n0", "n1", "n2"} }, reason: "s/t/0 (no primary)"},
		"no list":    {change: func(s *state) { s.listErr = errors.New("timeout") }, reason: "cannot be checked: timeout"},
		"no scan":    {change: func(s *state) { s.scanErr = errors.New("timeout") }, reason: "cannot be checked: timeout"},
		"two nodes":  {change: func(s *state) { s.nodes = s.nodes[:2] }, final: true, reason: "needs both"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			f, m := newFake()
			f.change(c.change)
			v := m.CheckRestart(t.Context())
			require.Equal(t, restartcheck.Verdict{Safe: c.safe, Final: c.final, Reasons: v.Reasons}, v)
			require.Contains(t, strings.Join(v.Reasons, "\n"), c.reason)
		})
	}
}

func loseOnlyCopy(s *state) {
	s.partition.Copies = 1
	s.partition.Behind = []string{"n2"}
}

func TestOnlyCopyIsNotSaidToCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, m := newFake()
		f.change(loseOnlyCopy)
		go m.Run(t.Context(), func() bool { return true })
		time.Sleep(scanInterval)
		const message = "sees no primary for 1 Iggy partition with only one copy: s/t/0 (on n2)"
		require.Equal(t, []problem.Cause{{Kind: problem.ReplicasBehind, Message: message, Remedy: unservedRemedy}}, m.Causes())
	})
}

func TestUserWhoMayNotListStreamsScansItsOwn(t *testing.T) {
	f, m := newFake()
	f.listErr = ierror.ErrUnauthorized
	require.True(t, m.CheckRestart(t.Context()).Safe)
	require.Equal(t, []string{"own"}, f.scanned)
}

func TestProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, m := newFake()
		go m.Run(t.Context(), func() bool { return true })
		// expect checks the state after some time. underReplicated is -1 if it should be unknown.
		expect := func(after time.Duration, underReplicated int, want ...problem.Kind) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			var kinds []problem.Kind
			for _, c := range m.Causes() {
				kinds = append(kinds, c.Kind)
			}
			require.Equal(t, want, kinds)
			count, known := m.UnderReplicated()
			require.Equal(t, underReplicated >= 0, known)
			require.Equal(t, max(underReplicated, 0), count)
		}
		expect(0, -1)
		expect(recheckInterval, 0)

		f.change(func(s *state) { s.partition.Behind = []string{"n2"} })
		expect(scanInterval, 0) // one scan is not enough
		expect(recheckInterval, 1, problem.ReplicasBehind)

		f.change(func(s *state) { s.nodes[2].Reachable = false })
		expect(0, 1, problem.StorageNodeDown)

		f.change(func(s *state) { s.scanErr = errors.New("timeout") })
		expect(recheckInterval, -1, problem.StorageNodeDown)

		f.change(func(s *state) { s.scanErr, s.partition.Behind, s.nodes[2].Reachable = nil, nil, true })
		expect(scanInterval, 0)
	})
}

func TestJournalIsBlamedOnlyWhileAQuorumResponds(t *testing.T) {
	f, m := newFake()
	require.NoError(t, m.JournalFailure())
	f.journalRefused = true
	require.ErrorContains(t, m.JournalFailure(), "the journal has no primary")
	f.nodes[1].Reachable, f.nodes[2].Reachable = false, false
	require.NoError(t, m.JournalFailure())
}
