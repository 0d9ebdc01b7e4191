package audit

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// auditScene has two partitions of 15 offsets. Each step compares one offset, in a second.
type auditScene struct {
	*observe.Snapshot
	t       *testing.T
	log     *state.Log
	topic   *observe.Topic
	jobs    []*copier.Job
	auditor *Auditor
	steps   [2]int
	// err and mismatch are what the steps of the first partition find, after a whole turn.
	err      error
	mismatch string
}

func withAudits(t *testing.T, test func(*testing.T, *auditScene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &auditScene{t: t, log: new(state.Log), topic: &observe.Topic{Name: "orders", SourceConfigs: observe.PresentFact(cluster.Description{}, time.Now())}}
		s.Snapshot = &observe.Snapshot{State: &s.log.State, Topics: []*observe.Topic{s.topic}}
		s.store(&state.Adopt{Topic: "orders"})
		s.topic.Stored = s.State.Topics["orders"]
		for range 2 {
			p := s.topic.AddPartition()
			p.SourceBounds.Value.LastStable = 15
			s.store(&state.Begin{Partition: p.Name, SourcePosition: 15, TargetEnd: 15, UnixMs: 1})
		}
		s.auditor = New(s.advance)
		s.restart()
		defer s.auditor.Wait()
		test(t, s)
	})
}

func (s *auditScene) advance(_ context.Context, m observe.MirrorRange, pass state.Pass) (observe.PassStep, error) {
	s.steps[m.Source.Index]++
	if m.Source.Index == 0 && (s.err != nil || s.mismatch != "") {
		time.Sleep(turnLength)
		return observe.PassStep{Pass: pass, Mismatch: s.mismatch}, s.err
	}
	time.Sleep(time.Second)
	pass.Next = max(pass.Next, m.Start) + 1
	return observe.PassStep{Pass: pass, Done: pass.Next >= pass.End}, nil
}

func (s *auditScene) store(entries ...state.Entry) {
	require.NoError(s.t, s.log.AppendDerived(s.t.Context(), entries...))
}

func (s *auditScene) restart() {
	s.auditor.Wait()
	s.jobs, s.steps = nil, [2]int{}
	for _, p := range s.topic.Partitions {
		config := partition.Config{Source: p.SourceRef(), Target: p.TargetRef(), MirrorSource: "source", Stored: p.Stored()}
		j := &copier.Job{Machine: partition.New(time.Now(), config, p.SourceBounds.Value, partition.OrdinaryRecords)}
		j.Handle(partition.Checked{Source: p.SourceBounds.Value})
		s.jobs = append(s.jobs, j)
	}
}

// turns makes some reviews, each of which stores the last turn and lets another run.
func (s *auditScene) turns(n int) {
	for range n {
		s.BeganAt = time.Now()
		for range 2 { // the second finds the turn running
			s.store(s.auditor.Review(s.t.Context(), s.Snapshot, s.jobs)...)
		}
		time.Sleep(25 * time.Second)
		synctest.Wait()
	}
}

func (s *auditScene) compared() string { return s.State.Notes[state.RecordsComparedNote] }

func stamp() string { return time.Now().UTC().Format(time.RFC3339) }

func TestComparisonContinuesAfterARestart(t *testing.T) {
	withAudits(t, func(t *testing.T, s *auditScene) {
		began := stamp()
		s.turns(3)
		require.Empty(t, s.compared())
		s.restart() // the third turn is lost
		s.turns(1)
		require.Equal(t, [2]int{0, 10}, s.steps)
		s.turns(1)
		require.Equal(t, began, s.compared())
	})
}

func TestComparisonPausesUntilTheTargetRestarts(t *testing.T) {
	withAudits(t, func(t *testing.T, s *auditScene) {
		s.turns(10)
		require.Equal(t, [2]int{15, 15}, s.steps)
		s.topic.Partitions[1].TargetBounds.Value.LeaderEpoch++
		s.turns(10)
		require.Equal(t, [2]int{15, 30}, s.steps)
		time.Sleep(restAfterPass)
		began := stamp()
		s.topic.Partitions[0].SourceBounds.Value.Start = 5
		s.jobs[1].Stored.TargetStart = 3
		s.turns(10)
		require.Equal(t, [2]int{25, 42}, s.steps)
		require.Equal(t, began, s.compared())
	})
}

func TestComparisonWaitsForTheCopy(t *testing.T) {
	withAudits(t, func(t *testing.T, s *auditScene) {
		s.jobs[0].Stored.TargetEnd = 0
		s.turns(10)
		require.Empty(t, s.compared())
		s.jobs[0].Stored.TargetEnd, s.topic.Partitions[0].SourceBounds.Value.LastStable = 12, 12 // the source has lost the rest
		s.turns(10)
		require.Equal(t, [2]int{12, 15}, s.steps)
		require.NotEmpty(t, s.compared())
	})
}

func TestPassEndsAlthoughTheSourceGrows(t *testing.T) {
	withAudits(t, func(t *testing.T, s *auditScene) {
		for range 5 {
			s.turns(1)
			s.topic.Partitions[0].SourceBounds.Value.LastStable++
		}
		require.NotEmpty(t, s.compared())
	})
}

func TestComparisonCoversEveryMirror(t *testing.T) {
	withAudits(t, func(t *testing.T, s *auditScene) {
		other := &observe.Topic{Name: "unknown"}
		s.Topics = append(s.Topics, other)
		s.topic.SourceConfigs.Certainty = observe.Certainty{}
		s.turns(2)
		require.Zero(t, s.steps)
		s.topic.SourceConfigs = observe.PresentFact(cluster.Description{}, time.Now())
		s.turns(10)
		require.Empty(t, s.compared())
		other.MirrorSource, other.Stored = "source", &state.Topic{Finished: true}
		s.turns(1)
		require.NotEmpty(t, s.compared())
		require.Zero(t, comparedAsOf(&observe.Snapshot{}, nil))
	})
}

func TestRepeatedErrorIsStoredAndStarvesNothing(t *testing.T) {
	withAudits(t, func(t *testing.T, s *auditScene) {
		s.err = errors.New("unreadable")
		s.turns(2)
		require.Equal(t, [2]int{1, 15}, s.steps)
		require.Empty(t, s.topic.Stored.Notes[state.ComparisonErrorNote(0)])
		s.turns(2)
		require.Equal(t, "unreadable", s.topic.Stored.Notes[state.ComparisonErrorNote(0)])
		require.Empty(t, s.compared())
		s.err = nil
		s.turns(3)
		require.Empty(t, s.topic.Stored.Notes[state.ComparisonErrorNote(0)])
		require.NotEmpty(t, s.compared())
	})
}

func TestMismatchStaysUntilAPassEnds(t *testing.T) {
	withAudits(t, func(t *testing.T, s *auditScene) {
		s.mismatch = "differs"
		s.turns(1)
		require.Equal(t, [2]int{1, 10}, s.steps, "a mismatch does not use up the turn")
		s.turns(3)
		require.Equal(t, [2]int{1, 15}, s.steps)
		s.mismatch = ""
		s.turns(2)
		require.Equal(t, "differs", s.topic.Stored.Notes[state.MismatchNote(0)])
		s.turns(1)
		require.Empty(t, s.topic.Stored.Notes[state.MismatchNote(0)])
	})
}

func TestPartitionWithoutATurnKeepsItsError(t *testing.T) {
	withAudits(t, func(t *testing.T, s *auditScene) {
		s.store(state.NoteEntry("orders", state.ComparisonErrorNote(1), "unreadable"))
		s.turns(2)
		require.NotEmpty(t, s.topic.Stored.Notes[state.ComparisonErrorNote(1)])
	})
}

func TestChangeDuringATurnVoidsItsFindings(t *testing.T) {
	for name, change := range map[string]func(*copier.Job){
		"copy replaced": func(j *copier.Job) { j.Stored = new(*j.Stored) },
		"tail lost":     func(j *copier.Job) { j.Stored.TargetEnd-- },
		"unconfirmed":   func(j *copier.Job) { j.Handle(partition.SourceListed{}) },
		"stopped":       func(j *copier.Job) { j.Handle(partition.SourceFailed{Err: errors.New("stopped")}) },
		"stale":         func(j *copier.Job) { j.Stored.HasStaleKeys = true },
		"keys unknown":  func(j *copier.Job) { j.Stored.KeysKnownAtMs = 0 },
		"new epoch":     func(j *copier.Job) { j.Handle(partition.Checked{Source: cluster.Bounds{LeaderEpoch: 1}}) },
		"new policy":    func(j *copier.Job) { j.Handle(partition.CompactionNoted{Below: 1}) },
	} {
		withAudits(t, func(t *testing.T, s *auditScene) {
			all := s.auditor.progressOf(s.Snapshot, s.jobs)
			whole := dueAudits(s.Snapshot, all)[0]
			failed, different := whole, whole
			failed.err, different.step.Mismatch = errors.New("unreadable"), "differs"
			change(whole.progress.job)
			require.Empty(t, failed.conclude(time.Now(), s.State), name)
			require.Empty(t, different.conclude(time.Now(), s.State), name)
			require.Equal(t, name == "copy replaced" || name == "tail lost", len(whole.conclude(time.Now(), s.State)) == 0, name)
			if !auditable(whole.progress.job) {
				require.Len(t, dueAudits(s.Snapshot, all), 1, name)
			}
		})
	}
}
