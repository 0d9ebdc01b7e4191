package share

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// failedQueue is a fixture whose jobs 0 and 1 have dead letters, and whose job 2 is kept.
type failedQueue struct {
	*fixture
	letterTopic string
	logs        *observer.ObservedLogs
}

// eachLetterTopic runs a test with the default dead-letter topic, and with a named one.
func eachLetterTopic(t *testing.T, test func(*testing.T, failedQueue)) {
	for topic, configs := range map[string]groupconfig.Values{defaultLetters: nil, "dlq.named": {"errors.deadletterqueue.topic.name": "dlq.named"}} {
		t.Run(topic, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := failedQueue{fixture: newFixture(t, configs), letterTopic: topic}
				q.logs = q.observeLog()
				q.createTopic("dlq.named", map[string]string{deadLetterEnable: "true"})
				q.produce("a", "b")
				q.settleAll(window.Reject)
				q.produce("c")
				q.settleAll(window.Release)
				test(t, q)
			})
		})
	}
}

// loggedDrops returns the number of jobs that a log has reported as given up.
func loggedDrops(logs *observer.ObservedLogs) (jobs int64) {
	for _, line := range logs.FilterLevelExact(zap.WarnLevel).FilterFieldKey("records").All() {
		jobs += line.ContextMap()["records"].(int64)
	}
	return jobs
}

// hasDropped compares the counters and the log, after all periodic work has run.
func (q failedQueue) hasDropped(lost, byOperator int64) {
	q.t.Helper()
	time.Sleep(2 * sweepInterval)
	require.EqualValues(q.t, lost, testutil.ToFloat64(q.losses.dropped))
	require.EqualValues(q.t, byOperator, testutil.ToFloat64(q.losses.droppedByOperator))
	require.Equal(q.t, lost+byOperator, loggedDrops(q.logs))
	q.logs.TakeAll()
}

func (f *fixture) deleteTopic(name string) {
	f.CountLosses(f.t.Context(), []string{name}, func() { require.NoError(f.t, f.store.DeleteTopic(f.t.Context(), f.topic(name).ID)) })
}

func TestAGroupWithFailedJobsIsNotDeleted(t *testing.T) {
	eachLetterTopic(t, func(t *testing.T, q failedQueue) {
		_, err := q.Delete(t.Context(), "g")
		require.EqualError(t, err, "the share group g has 3 failed jobs; run groups retry or groups drop first")
		_, err = q.DeleteTopic(t.Context(), "g", q.jobs.Topic)
		require.ErrorIs(t, err, coordinator.ErrFailedJobs)
		require.ErrorIs(t, q.Reset(t.Context(), "g", q.topic("jobs"), map[int32]int64{0: -1}), coordinator.ErrFailedJobs)
		require.ErrorIs(t, q.CheckDeletion(t.Context(), failedjobs.BookmarkGroup("g", "jobs")), coordinator.ErrFailedJobs)
		require.Len(t, q.failedJobs(), 3)

		_, err = q.changeAll(failedjobs.Drop, nil)
		require.NoError(t, err)
		require.NoError(t, q.CheckDeletion(t.Context(), failedjobs.BookmarkGroup("g", "jobs")))
		existed, err := q.Delete(t.Context(), "g")
		require.NoError(t, err)
		require.True(t, existed)
		q.hasDropped(0, 3)
	})
}

// asMirror shows the topic jobs as a mirror.
type asMirror struct{ backend.Backend }

func (m asMirror) mark(topic backend.Topic, err error) (backend.Topic, error) {
	if topic.Name == "jobs" {
		topic.Config.MirrorSource, topic.Overrides = "primary", map[string]string{topicconfig.MirrorSource: "primary"}
	}
	return topic, err
}

func (m asMirror) Topic(ctx context.Context, name string) (backend.Topic, error) {
	return m.mark(m.Backend.Topic(ctx, name))
}

func (m asMirror) TopicByID(ctx context.Context, id uuid.UUID) (backend.Topic, error) {
	return m.mark(m.Backend.TopicByID(ctx, id))
}

func TestOnAMirrorADeletionIsACountedDrop(t *testing.T) {
	eachLetterTopic(t, func(t *testing.T, q failedQueue) {
		q.deps.Store = asMirror{q.store}
		q.restart()
		require.NoError(t, q.CheckDeletion(t.Context(), failedjobs.BookmarkGroup("g", "jobs")))
		_, err := q.Delete(t.Context(), "g")
		require.NoError(t, err)
		q.hasDropped(3, 0)
	})
}

func TestDeletingTheTopicOfJobsCountsThemOnce(t *testing.T) {
	eachLetterTopic(t, func(t *testing.T, q failedQueue) {
		q.deleteTopic("jobs")
		q.jobs = q.createTopic("jobs", nil)
		q.produce("new")
		q.settleAll(window.Accept)
		q.lists()
		_, err := q.Delete(t.Context(), "g")
		require.NoError(t, err)
		q.hasDropped(3, 0)
	})
}

func TestDeletingTheTopicOfLettersCountsThemOnce(t *testing.T) {
	eachLetterTopic(t, func(t *testing.T, q failedQueue) {
		q.deleteTopic(q.letterTopic)
		q.createTopic(q.letterTopic, map[string]string{deadLetterEnable: "true"})
		q.lists("2 resting failed 5")
		q.produce("d")
		q.settleAll(window.Reject)
		q.lists("2 resting failed 5", "3 dead-letter rejected 1")
		q.hasDropped(2, 0)
	})
}

func TestResetsCountTheFailedJobsThatTheySkip(t *testing.T) {
	eachLetterTopic(t, func(t *testing.T, q failedQueue) {
		require.NoError(t, q.Reset(t.Context(), "g", q.topic("jobs"), map[int32]int64{0: 3}))
		q.lists("0 dead-letter rejected 1", "1 dead-letter rejected 1")
		letters := backend.Partition{Topic: q.topic(q.letterTopic).ID}
		require.NoError(t, q.openLetters.bookmarks.commit(t.Context(), queue{"g", "jobs"}, letters, bookmark{first: 1}))
		q.hasDropped(1, 1)
	})
}

func TestKeptJobsInALostTailAreCounted(t *testing.T) {
	eachLetterTopic(t, func(t *testing.T, q failedQueue) {
		q.store.lostAt.Store(2)
		q.lists("0 dead-letter rejected 1", "1 dead-letter rejected 1")
		q.hasDropped(1, 0)
	})
}

// shortened shows one log as if it had lost its records from an offset on.
type shortened struct {
	backend.Backend
	id  backend.Partition
	end int64
}

func (s shortened) Bounds(ctx context.Context, id backend.Partition) (backend.Bounds, error) {
	bounds, err := s.Backend.Bounds(ctx, id)
	if id == s.id {
		bounds.End = s.end
	}
	return bounds, err
}

func (s shortened) Read(ctx context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	r.MaxBytes, r.AtLeastOne = 1, true // no batch beyond the end comes along
	return s.Backend.Read(ctx, r)
}

func TestLettersInALostTailAreCounted(t *testing.T) {
	eachLetterTopic(t, func(t *testing.T, q failedQueue) {
		q.produce("d")
		q.settleAll(window.Reject)
		q.lists("2 resting failed 5", "0 dead-letter rejected 1", "1 dead-letter rejected 1", "3 dead-letter rejected 1")
		q.store.Backend = shortened{q.store.Backend, backend.Partition{Topic: q.topic(q.letterTopic).ID}, 2}
		q.store.lostAt.Store(100) // begins a leader epoch, in which the jobs' log is whole
		q.lists("2 resting failed 5", "0 dead-letter rejected 1", "1 dead-letter rejected 1")
		q.hasDropped(1, 0)
	})
}

func TestANewLeaderEpochLosesNoLetter(t *testing.T) {
	eachLetterTopic(t, func(t *testing.T, q failedQueue) {
		_, err := q.store.DeleteRecords(t.Context(), q.jobs, 1)
		require.NoError(t, err)
		time.Sleep(2 * letterCountInterval)
		q.store.lostAt.Store(100)
		q.hasDropped(1, 0)
	})
}

func TestLettersAreMissingIfOthersHaveTakenTheirOffsets(t *testing.T) {
	run := func(first, last, original int64) letterRun {
		return letterRun{Range: window.Range{First: first, Last: last}, original: original}
	}
	old := letterIndex{open: []letterRun{run(0, 5, 10), run(8, 9, 30)}}
	require.Empty(t, old.missingIn([]letterRun{run(0, 5, 10), run(8, 12, 30)}))
	require.Equal(t, []window.Range{{First: 0, Last: 0}, {First: 3, Last: 5}, {First: 8, Last: 9}},
		old.missingIn([]letterRun{run(1, 2, 11), run(3, 8, 50)}))
}

func TestAnExpiredJobIsNotCountedAgainAfterItsBookmarkHasMoved(t *testing.T) {
	eachLetterTopic(t, func(t *testing.T, q failedQueue) {
		_, err := q.store.DeleteRecords(t.Context(), q.jobs, 2)
		require.NoError(t, err)
		time.Sleep(2 * letterCountInterval)
		letters := backend.Partition{Topic: q.topic(q.letterTopic).ID}
		require.NoError(t, q.openLetters.bookmarks.commit(t.Context(), queue{"g", "jobs"}, letters, bookmark{first: 1}))
		q.hasDropped(2, 0)
	})
}

func TestARetryAmongManyExpiredJobsRunsEachOtherJobOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pairs = 1100
		f := newFixture(t, nil)
		f.produce(slices.Repeat([]string{"job"}, 2*pairs)...)
		var jobs []window.DeadLetter // every other one will expire
		for i := range int64(pairs) {
			for _, offset := range []int64{i, pairs + i} {
				jobs = append(jobs, window.DeadLetter{Range: window.Range{First: offset, Last: offset}, Count: 1})
			}
		}
		f.settleAll(window.Accept)
		writer := letterWriter{store: f.store, bookmarks: f.openLetters.bookmarks, losses: f.losses, log: zap.NewNop()}
		for i := range jobs {
			_, err := writer.write(t.Context(), key{"g", f.jobs}, Config{}, jobs[i:i+1], false)
			require.NoError(t, err)
		}
		_, err := f.store.DeleteRecords(t.Context(), f.jobs, pairs)
		require.NoError(t, err)

		var ran int64
		work := func() { ran += f.settleAll(window.Accept) }
		_, err = f.changeAll(failedjobs.Retry, work)
		require.ErrorIs(t, err, ErrTooScattered)
		work()
		require.Len(t, f.failedJobs(), 2*pairs-int(ran))

		for offset := range int64(200) { // as the error advises
			f.changes(failedjobs.Drop, offset, failedjobs.Tally{Letters: 1})
		}
		_, err = f.changeAll(failedjobs.Retry, work)
		require.NoError(t, err)
		work()
		require.EqualValues(t, pairs, ran)
		require.Len(t, f.failedJobs(), pairs-200)
	})
}

func TestTheOldestLetterOfAFullBookmarkCanBeClosed(t *testing.T) {
	x := &letterIndex{scanned: 10_000, open: []letterRun{{Range: window.Range{Last: 9999}}}}
	for offset := int64(1); offset < 2000; offset += 2 {
		x = x.closing(window.Range{First: offset, Last: offset})
	}
	x.counted = 1000 // retention has deleted some jobs since
	require.True(t, x.closing(window.Range{}).bookmark.fits())
}

func TestExpiredJobsAreCountedOnceAndStayListed(t *testing.T) {
	eachLetterTopic(t, func(t *testing.T, q failedQueue) {
		expire := func(before int64) {
			_, err := q.store.DeleteRecords(t.Context(), q.jobs, before)
			require.NoError(t, err)
		}
		expire(1)
		q.restart()
		q.hasDropped(1, 0)
		q.restart()
		q.hasDropped(0, 0)

		tally, err := q.changeAll(failedjobs.Retry, nil)
		require.NoError(t, err)
		require.Equal(t, failedjobs.Tally{Kept: 1, Letters: 1, Expired: 1}, tally)
		require.EqualValues(t, 2, q.settleAll(window.Reject))
		q.lists("0 expired rejected 1", "1 dead-letter rejected 1", "2 dead-letter rejected 1")

		q.changes(failedjobs.Drop, 0, failedjobs.Tally{Letters: 1})
		expire(2)
		q.hasDropped(1, 0)
		q.restart()
		q.deleteTopic(q.letterTopic)
		q.hasDropped(1, 0)
	})
}

func TestStoredBookmarksOpen(t *testing.T) {
	closed := []window.Range{{First: 4, Last: 5}, {First: 10, Last: 10}}
	for metadata, want := range map[string]bookmark{
		"1+2 4+1":           {first: 3, closed: closed},
		"1+2 4+1 expired=2": {first: 3, closed: closed, expired: 2},
	} {
		require.Equal(t, want, parseBookmark(backend.CommittedOffset{Offset: 3, Metadata: metadata}))
		require.Equal(t, metadata, want.metadata())
	}
}
