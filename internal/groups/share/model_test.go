package share

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// TestNoJobIsLostOrRepeated mixes all that can happen to a queue, and checks three invariants:
//
//   - A listed job stays listed until it runs again or is dropped, and every drop is counted and logged.
//   - Each job ends as accepted, as listed, or as dropped by an operator or by retention, with a count.
//   - A job does not run after its acceptance was confirmed, or after it was dropped, unless an operator retries it.
func TestNoJobIsLostOrRepeated(t *testing.T) {
	seeds := uint64(100)
	if testing.Short() {
		seeds = 20
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newModel(t, seed)
				for range 300 {
					m.step()
					synctest.Wait()
					m.checkListed()
				}
				m.checkEnd()
			})
		})
	}
}

// letterOutage fails the writes of letters and bookmarks.
type letterOutage struct {
	backend.Backend
	appends, commits atomic.Bool
}

func (s *letterOutage) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	if s.appends.Load() {
		return []backend.Appended{{Err: backend.ErrTooLarge}}
	}
	return s.Backend.Append(ctx, batches)
}

func (s *letterOutage) CommitOffsets(ctx context.Context, group string, commits []backend.Commit) error {
	if s.commits.Load() {
		return backend.ErrUnavailable
	}
	return s.Backend.CommitOffsets(ctx, group, commits)
}

type modelJob struct {
	accepted bool // a worker has accepted it, even if that was not confirmed
	dropped  bool
	// skipped is set if a reset has passed it, or its letter was deleted. checkListed accounts for those that had failed.
	skipped bool
	// finished is set while it must not run.
	finished bool
}

type model struct {
	*fixture
	random *rand.Rand
	outage *letterOutage
	all    []modelJob
	// held has the offsets that each worker has got and not acknowledged. Their locks may have expired.
	held     map[Member][]int64
	logStart int64
	logs     *observer.ObservedLogs
	// listed and counted are the failed jobs and the number of drops after the previous step.
	listed  []failedjobs.Job
	counted float64
	// The counts of all runs of the service.
	droppedByRetention, droppedByOperator float64
}

func newModel(t *testing.T, seed uint64) *model {
	configs := groupconfig.Values{"share.record.lock.duration.ms": "20000", "share.delivery.count.limit": []string{"10", "6", "2"}[seed%3]}
	if seed%4 == 0 {
		configs["errors.deadletterqueue.topic.name"] = "dlq.named"
	}
	f := newFixture(t, configs)
	f.createTopic("dlq.named", map[string]string{deadLetterEnable: "true"})
	m := &model{fixture: f, random: rand.New(rand.NewPCG(seed, 0)), outage: &letterOutage{Backend: f.store}, held: map[Member][]int64{}} // #nosec G404 -- seeded
	f.deps.Store = m.outage
	m.logs = f.observeLog()
	return m
}

func (m *model) step() {
	worker := Member{member.Group, fmt.Sprint(m.random.IntN(3))}
	switch n := m.random.IntN(105); {
	case n < 6:
		count := 1 + m.random.IntN(4)
		m.produce(make([]string, count)...)
		m.all = append(m.all, make([]modelJob, count)...)
	case n < 36:
		m.take(worker)
	case n < 70:
		m.acknowledge(worker, []window.AckType{window.Accept, window.Reject, window.Release, window.Release, window.Release, window.Release}[m.random.IntN(6)])
	case n < 75:
		m.sessionDisconnected(worker)
		delete(m.held, worker)
	case n < 83:
		time.Sleep([]time.Duration{time.Second, 21 * time.Second, 70 * time.Second}[m.random.IntN(3)])
	case n < 85:
		m.store.down.Store(m.random.IntN(2) == 0) // the crash takes this acknowledgement
		m.acknowledge(worker, window.Accept)
		m.crash()
	case n < 87:
		m.failOver()
	case n < 91:
		m.outage.appends.Store(m.random.IntN(3) == 0)
		m.outage.commits.Store(m.random.IntN(4) == 0)
	case n < 98:
		m.operate()
	case n < 100:
		m.deleteOldest()
	case n < 102:
		m.deleteGroup()
	case n < 103:
		m.reset(m.logStart + m.random.Int64N(int64(len(m.all))-m.logStart+1))
	default:
		m.deleteLetters()
	}
}

// checkListed accounts for the jobs that the last step has taken off the list.
func (m *model) checkListed() {
	listed := m.failedJobs()
	w, err := window.Restore(m.Windows(m.t.Context(), member.Group, m.jobs)[0].Window)
	require.NoError(m.t, err)
	gone := map[int64]bool{}
	for _, job := range m.listed {
		from, _ := w.EffectOfReset(job.Offset)
		after, _ := w.EffectOfReset(job.Offset + 1)
		runsAgain := from == after
		stays := slices.ContainsFunc(listed, func(other failedjobs.Job) bool { return other.Offset == job.Offset })
		if !stays && !runsAgain && !m.all[job.Offset].accepted && job.State != failedjobs.Expired { // checkEnd has those
			gone[job.Offset] = true
		}
	}
	counted := m.droppedByRetention + m.droppedByOperator + testutil.ToFloat64(m.losses.dropped) + testutil.ToFloat64(m.losses.droppedByOperator)
	require.GreaterOrEqual(m.t, counted-m.counted, float64(len(gone)), "these jobs have left the list: %v", gone)
	m.listed, m.counted = listed, counted
}

// deleteGroup tries to delete the group. If that is allowed, the group starts again at the log's end.
func (m *model) deleteGroup() {
	_, err := m.Delete(m.t.Context(), member.Group)
	if len(m.listed) > 0 {
		require.ErrorIs(m.t, err, coordinator.ErrFailedJobs)
		return
	}
	require.NoError(m.t, err)
	m.reset(int64(len(m.all)))
}

func (m *model) reset(start int64) {
	require.NoError(m.t, m.Reset(m.t.Context(), member.Group, m.topic("jobs"), map[int32]int64{0: start}))
	clear(m.held)
	for offset := range m.all {
		if int64(offset) >= start {
			m.all[offset] = modelJob{}
		} else {
			m.all[offset].skipped = true
		}
	}
}

// deleteLetters deletes all dead letters: with their topic, which it creates again, by retention, or with their bookmark.
func (m *model) deleteLetters() {
	at := slices.IndexFunc(m.listed, func(job failedjobs.Job) bool { return job.Letter.Topic != "" })
	if at < 0 {
		return
	}
	topic := m.topic(m.listed[at].Letter.Topic)
	switch m.random.IntN(3) {
	case 0:
		m.deleteTopic(topic.Name)
		m.createTopic(topic.Name, topic.Overrides)
	case 1:
		_, err := m.store.DeleteRecords(m.t.Context(), backend.Partition{Topic: topic.ID}, m.listed[len(m.listed)-1].Letter.Offset+1)
		require.NoError(m.t, err)
	default:
		require.NoError(m.t, m.store.DeleteOffsets(m.t.Context(), failedjobs.BookmarkGroup(member.Group, "jobs")))
	}
	for _, job := range m.listed[at:] {
		m.all[job.Offset].skipped = true
	}
}

func (m *model) take(worker Member) {
	fetched, err := m.Fetch(m.t.Context(), handler.Call{}, FetchRequest{
		Member: worker, Partitions: []backend.Partition{m.jobs}, MaxBytes: 1 << 20, MaxRecords: 1 + m.random.Int64N(3), Exact: true,
	})
	require.NoError(m.t, err)
	for _, d := range fetched[0].Acquired {
		for offset := d.First; offset <= d.Last; offset++ {
			require.False(m.t, m.all[offset].finished, "job %d runs again", offset)
			m.held[worker] = append(m.held[worker], offset)
		}
	}
}

func (m *model) acknowledge(worker Member, kind window.AckType) {
	if len(m.held[worker]) == 0 {
		return
	}
	offset := m.held[worker][0]
	m.held[worker] = m.held[worker][1:]
	commit, err := m.Acknowledge(worker, m.jobs, []window.Ack{{Range: window.Range{First: offset, Last: offset}, Type: kind}})
	if err == nil && commit.Wait(m.t.Context()) == nil && kind == window.Accept {
		m.all[offset].accepted, m.all[offset].finished = true, true
	}
}

func (m *model) addCounts() {
	m.droppedByRetention += testutil.ToFloat64(m.losses.dropped)
	m.droppedByOperator += testutil.ToFloat64(m.losses.droppedByOperator)
}

func (m *model) crash() {
	m.Stop()
	m.addCounts()
	m.store.down.Store(false)
	m.restart()
}

// failOver replaces the group's state with the copy that a replica would have. The logs and the bookmarks stay, because
// a replica applies a window only after it has copied those.
func (m *model) failOver() {
	copied := m.Windows(m.t.Context(), member.Group, m.jobs)[0]
	m.Stop()
	m.addCounts()
	require.NoError(m.t, writeEntries(m.t.Context(), m.store, func(yield func(key, []byte) bool) { yield(key{member.Group, m.jobs}, nil) }))
	m.restart()
	require.NoError(m.t, m.Import(m.t.Context(), member.Group, m.topic("jobs"), map[int32]int64{0: copied.Start}, map[int32][]byte{0: copied.Window}))
}

// operate retries or drops one listed job, or all. The command may fail halfway.
func (m *model) operate() {
	listed := m.failedJobs()
	if len(listed) == 0 {
		return
	}
	action := []failedjobs.Action{failedjobs.Retry, failedjobs.Retry, failedjobs.Drop}[m.random.IntN(3)]
	var err error
	if m.random.IntN(3) > 0 {
		listed = listed[m.random.IntN(len(listed)):][:1]
		_, err = m.changeOne(action, listed[0].Offset)
	} else {
		_, err = m.changeAll(action, nil)
	}
	if !m.outage.commits.Load() {
		require.NoError(m.t, err)
	}
	for _, job := range listed {
		j := &m.all[job.Offset]
		isLetter := job.Letter.Topic != ""
		switch {
		case action == failedjobs.Drop && !isLetter:
			j.dropped, j.finished = true, j.finished || err == nil
		case action == failedjobs.Drop:
			j.dropped = j.dropped || err == nil
		case job.State == failedjobs.Expired:
		default:
			*j = modelJob{}
		}
	}
}

func (m *model) deleteOldest() {
	m.logStart = min(m.logStart+m.random.Int64N(3), int64(len(m.all)))
	_, err := m.store.DeleteRecords(m.t.Context(), m.jobs, m.logStart)
	require.NoError(m.t, err)
}

// checkEnd lets one worker fail or accept all that is left, and then accounts for each job.
func (m *model) checkEnd() {
	m.outage.appends.Store(false)
	m.outage.commits.Store(false)
	clear(m.held)
	for round := 0; m.Positions(m.t.Context(), member.Group, m.jobs)[0].Lag > 0; round++ {
		require.Less(m.t, round, 1000, "the queue is stuck")
		m.take(member)
		if len(m.held[member]) == 0 {
			time.Sleep(30 * time.Second)
		}
		for len(m.held[member]) > 0 {
			m.acknowledge(member, []window.AckType{window.Accept, window.Release}[m.held[member][0]%2])
		}
		synctest.Wait()
	}
	time.Sleep(2 * letterCountInterval)
	m.addCounts()
	m.losses.flush()
	require.EqualValues(m.t, m.droppedByOperator+m.droppedByRetention, loggedDrops(m.logs))
	listed := map[int64]bool{}
	jobs := m.failedJobs()
	for _, job := range jobs {
		listed[job.Offset] = job.State != failedjobs.Expired
	}
	require.EqualValues(m.t, len(jobs), m.OpenLetters(m.t.Context(), member.Group, "jobs")(0))
	var byOperator, byRetention float64
	for offset, job := range m.all {
		switch {
		case job.accepted, job.skipped, listed[int64(offset)]:
		case job.dropped:
			byOperator++
		default:
			require.Less(m.t, int64(offset), m.logStart, "job %d is lost", offset)
			byRetention++
		}
	}
	require.GreaterOrEqual(m.t, m.droppedByOperator+m.droppedByRetention, byOperator+byRetention)
	require.GreaterOrEqual(m.t, m.droppedByRetention, byRetention)
}
