package share

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

const defaultLetters = "dlq.auto.jobs.letters"

func (f *fixture) topic(name string) backend.Topic {
	topic, err := f.store.Topic(f.t.Context(), name)
	require.NoError(f.t, err)
	return topic
}

func (f *fixture) failedJobs() (jobs []failedjobs.Job) {
	for job, err := range failedjobs.List(f.t.Context(), f.Service, member.Group, failedjobs.All("jobs")) {
		require.NoError(f.t, err)
		jobs = append(jobs, job)
	}
	return jobs
}

// lists compares the failed jobs, each as "OFFSET STATE CAUSE DELIVERIES".
func (f *fixture) lists(want ...string) {
	f.t.Helper()
	synctest.Wait()
	var got []string
	for _, job := range f.failedJobs() {
		got = append(got, fmt.Sprint(job.Offset, " ", job.State, " ", job.Cause, " ", job.Deliveries))
	}
	require.Equal(f.t, want, got)
}

func (f *fixture) changeOne(action failedjobs.Action, offset int64) (failedjobs.Tally, error) {
	change := failedjobs.Change{Action: action, Job: &failedjobs.ID{Topic: "jobs", Offset: offset}}
	step, err := f.ChangeJobs(f.t.Context(), member.Group, f.topic("jobs"), change)
	return step.Tally, err
}

func (f *fixture) changes(action failedjobs.Action, offset int64, want failedjobs.Tally) {
	f.t.Helper()
	got, err := f.changeOne(action, offset)
	require.NoError(f.t, err)
	require.Equal(f.t, want, got)
}

// changeAll calls waiting whenever a retry waits for the workers.
func (f *fixture) changeAll(action failedjobs.Action, waiting func()) (tally failedjobs.Tally, _ error) {
	for next := new(failedjobs.Cursor); next != nil; {
		step, err := f.ChangeJobs(f.t.Context(), member.Group, f.topic("jobs"), failedjobs.Change{Action: action, Cursor: *next})
		if err != nil {
			return tally, err
		}
		tally, next = tally.Plus(step.Tally), step.Next
		if step.Waiting {
			waiting()
		}
	}
	return tally, nil
}

// settleAll acknowledges all records that are available, and returns their number.
func (f *fixture) settleAll(kind window.AckType) (records int64) {
	for acquired := f.fetch(0).Acquired; len(acquired) > 0; acquired = f.fetch(0).Acquired {
		for _, d := range acquired {
			require.NoError(f.t, f.ack(d.First, d.Last, kind))
			records += d.Len()
		}
		synctest.Wait()
	}
	return records
}

func (f *fixture) offset() (kept, openLetters, firstWaiting int64) {
	offsets, err := f.Offsets(f.t.Context(), member.Group)
	require.NoError(f.t, err)
	return offsets[0].Kept, offsets[0].OpenLetters, offsets[0].FirstWaiting
}

func TestAFailingJobIsListedFromItsFifthDeliveryUntilItsRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, nil)
		f.produce("bad")
		began := time.Now()
		for count := 1; count <= 10; count++ {
			require.Equal(t, fmt.Sprintf("[{{0 0} %d}]", count), fmt.Sprint(f.fetch(time.Hour).Acquired))
			if count == 6 {
				f.lists("0 running failed 6")
			}
			require.NoError(t, f.ack(0, 0, window.Release))
			if count == 5 {
				f.lists("0 resting failed 5")
				require.Equal(t, 30*time.Second, time.Until(f.failedJobs()[0].NextTry))
				require.Equal(t, "1 0 1", fmt.Sprint(f.offset()))
			}
		}
		require.Equal(t, 15*time.Minute+30*time.Second, time.Since(began)) // on the test's own clock
		f.lists("0 dead-letter failed 10")
		f.produce("good")
		require.Equal(t, "0 1 1", fmt.Sprint(f.offset()))
		require.EqualValues(t, 1, f.settleAll(window.Accept))
		time.Sleep(letterCountInterval + time.Second)
		require.EqualValues(t, 1, f.openLetters.total.Load())

		f.changes(failedjobs.Retry, 0, failedjobs.Tally{Letters: 1})
		f.restart()
		f.lists()
		f.acquires("[{{0 0} 1}]")
		require.NoError(t, f.ack(0, 0, window.Accept))
		require.Zero(t, f.settleAll(window.Accept))
		f.changes(failedjobs.Retry, 0, failedjobs.Tally{})
	})
}

func TestTheDefaultTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, groupconfig.Values{"errors.deadletterqueue.copy.record.enable": "true"})
		f.produce("private")
		f.settleAll(window.Reject)
		letters := f.topic(defaultLetters)
		require.EqualValues(t, 1, letters.Partitions)
		require.Equal(t, "-1", letters.Overrides["retention.ms"])
		require.NotContains(t, letters.Overrides, deadLetterEnable)
		data, _, err := f.store.Read(t.Context(), backend.Read{Partition: backend.Partition{Topic: letters.ID}, MaxBytes: 1 << 20})
		require.NoError(t, err)
		require.Contains(t, string(data), "__dlq.errors.timestamp")
		require.NotContains(t, string(data), "private")
	})
}

func TestLettersBelongToTheirGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, groupconfig.Values{"share.auto.offset.reset": "earliest"})
		f.produce("a", "b")
		f.acquires("[{{0 1} 1}]")
		require.NoError(t, f.ack(0, 0, window.Reject))
		other := Member{"other", "m"}
		_, err := f.Fetch(t.Context(), handler.Call{}, FetchRequest{Member: other, Partitions: []backend.Partition{f.jobs}, MaxBytes: 1 << 20, MaxRecords: 2})
		require.NoError(t, err)
		_, err = f.Acknowledge(other, f.jobs, []window.Ack{{Range: window.Range{Last: 1}, Type: window.Reject}})
		require.NoError(t, err)
		f.lists("0 dead-letter rejected 1")

		f.changes(failedjobs.Drop, 0, failedjobs.Tally{Letters: 1})
		_, err = f.Delete(t.Context(), member.Group)
		require.NoError(t, err)
		f.acquires("[{{0 1} 1}]")
		require.NoError(t, f.ack(1, 1, window.Reject))
		f.lists("1 dead-letter rejected 1")
		require.EqualValues(t, 2, f.OpenLetters(t.Context(), "other", "jobs")(0))
	})
}

func TestKeptJobsCanBeRetriedAndDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, groupconfig.Values{"errors.deadletterqueue.topic.name": "dlq.misspelt"})
		f.produce("a", "b", "c")
		f.settleAll(window.Reject)
		f.lists("0 awaiting-letter rejected 1", "1 awaiting-letter rejected 1", "2 awaiting-letter rejected 1")
		effect, err := failedjobs.PreviewReset(t.Context(), f.Service, member.Group, map[string]map[int32]int64{"jobs": {0: 2}})
		require.NoError(t, err)
		require.Equal(t, failedjobs.ResetEffect{SkippedKept: 2}, effect)

		f.changes(failedjobs.Drop, 1, failedjobs.Tally{Kept: 1})
		tally, err := f.changeAll(failedjobs.Retry, nil)
		require.NoError(t, err)
		require.Equal(t, failedjobs.Tally{Kept: 2}, tally)
		f.acquires("[{{0 0} 1} {{2 2} 1}]")
		require.EqualValues(t, 1, testutil.ToFloat64(f.losses.droppedByOperator))
		effect, err = failedjobs.PreviewReset(t.Context(), f.Service, member.Group, map[string]map[int32]int64{"jobs": {0: 0}})
		require.NoError(t, err)
		require.Equal(t, failedjobs.ResetEffect{Repeated: 1}, effect)
	})
}

func TestALetterWhoseRecordIsGoneOrReplacedHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, nil)
		f.produce("a", "b")
		f.settleAll(window.Reject)
		_, err := f.store.DeleteRecords(t.Context(), f.jobs, 1)
		require.NoError(t, err)
		f.lists("0 expired rejected 1", "1 dead-letter rejected 1")

		require.NoError(t, f.store.DeleteTopic(t.Context(), f.jobs.Topic))
		f.jobs = f.createTopic("jobs", nil)
		others := recordtest.New(recordtest.Record{Timestamp: 7}, recordtest.Record{Timestamp: 7})
		require.NoError(t, f.store.Append(t.Context(), []backend.Append{{Partition: f.jobs, Batch: others.Batch(t)}})[0].Err)
		f.settleAll(window.Accept)
		f.changes(failedjobs.Retry, 1, failedjobs.Tally{Expired: 1})
		f.lists("0 expired rejected 1", "1 expired rejected 1")
		tally, err := f.changeAll(failedjobs.Retry, nil)
		require.NoError(t, err)
		require.Equal(t, failedjobs.Tally{Expired: 2}, tally)
		require.Zero(t, f.settleAll(window.Accept))
		f.lists("0 expired rejected 1", "1 expired rejected 1")
	})
}

func TestARetryDuringTheLastDeliveryGivesAllDeliveriesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, groupconfig.Values{"share.delivery.count.limit": "6"})
		f.produce("a")
		f.settleAll(window.Release)
		f.acquires("[{{0 0} 6}]")
		f.changes(failedjobs.Retry, 0, failedjobs.Tally{Kept: 1})
		require.NoError(t, f.ack(0, 0, window.Release))
		f.lists()
		f.acquires("[{{0 0} 2}]")
	})
}

func TestDeletedOpenLettersCountAsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, nil)
		logs := f.observeLog()
		f.produce("a", "b", "c", "d")
		f.settleAll(window.Reject)
		f.changes(failedjobs.Drop, 1, failedjobs.Tally{Letters: 1})
		_, err := f.store.DeleteRecords(t.Context(), backend.Partition{Topic: f.topic(defaultLetters).ID}, 3)
		require.NoError(t, err)
		time.Sleep(3 * letterCountInterval)
		require.EqualValues(t, 2, testutil.ToFloat64(f.losses.dropped))
		require.Equal(t, 1, logs.FilterMessage(string(lostLetters)).Len())
		f.lists("3 dead-letter rejected 1")
	})
}

func TestOpenLettersOfADeletedTopicCountAsDropped(t *testing.T) {
	for name, test := range map[string]struct {
		deleted []string
		listed  bool // before the next count
		dropped float64
	}{
		"alone":           {deleted: []string{defaultLetters}, dropped: 2},
		"and then listed": {deleted: []string{defaultLetters}, listed: true, dropped: 2},
		"with its jobs":   {deleted: []string{"jobs", defaultLetters}, dropped: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, nil)
				logs := f.observeLog()
				f.produce("a", "b", "c")
				f.settleAll(window.Reject)
				f.changes(failedjobs.Drop, 1, failedjobs.Tally{Letters: 1})
				for _, topic := range test.deleted {
					require.NoError(t, f.store.DeleteTopic(t.Context(), f.topic(topic).ID))
				}
				if test.listed {
					f.lists()
				}
				time.Sleep(3 * letterCountInterval)
				require.Equal(t, test.dropped, testutil.ToFloat64(f.losses.dropped))
				require.Equal(t, test.dropped > 0, logs.FilterMessageSnippet("was deleted with open dead letters").Len() == 1)
				f.openLetters.mu.Lock()
				defer f.openLetters.mu.Unlock()
				require.Empty(t, f.openLetters.queues)
			})
		})
	}
}

func TestNewLettersAreLoggedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, nil)
		logs := f.observeLog()
		for range 4 {
			f.produce("a")
			f.settleAll(window.Reject)
			time.Sleep(25 * time.Second)
		}
		var lines []string
		for _, line := range logs.FilterMessage(lettersWritten).All() {
			fields := line.ContextMap()
			lines = append(lines, fmt.Sprintf("%v %v:%v:%v", fields["group"], fields["topic"], fields["partition"], fields["offset"]))
		}
		require.Equal(t, []string{"g jobs:0:0", "g jobs:0:3"}, lines)
	})
}

func TestARetryOfAllJobsWaitsForTheWorkersAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const jobs = 2500
		f := newFixture(t, nil)
		f.produce(make([]string, jobs)...)
		f.settleAll(window.Reject)
		require.Len(t, f.failedJobs(), jobs)
		var runs []int64
		rejectAgain := func() { runs = append(runs, f.settleAll(window.Reject)) }
		tally, err := f.changeAll(failedjobs.Retry, rejectAgain)
		require.NoError(t, err)
		rejectAgain()
		require.Equal(t, failedjobs.Tally{Letters: jobs}, tally)
		require.Equal(t, []int64{1000, 1000, 500}, runs)

		tally, err = f.changeAll(failedjobs.Drop, nil)
		require.NoError(t, err)
		require.Equal(t, failedjobs.Tally{Letters: jobs}, tally)
		f.lists()
	})
}

func TestABookmarkHoldsOnlySoManySingleLetters(t *testing.T) {
	x := &letterIndex{scanned: 10_000, open: []letterRun{{Range: window.Range{Last: 9999}}}}
	for offset := int64(1); offset < 2000; offset += 2 {
		x = x.closing(window.Range{First: offset, Last: offset})
	}
	require.LessOrEqual(t, len(x.bookmark.metadata()), maxBookmarkMetadata)
	require.Greater(t, len(x.closing(window.Range{First: 5000, Last: 5000}).bookmark.metadata()), maxBookmarkMetadata)
	require.Len(t, x.closing(window.Range{First: 2, Last: 2}).bookmark.closed, 999, "neighbors merge")
	require.Equal(t, bookmark{first: 2000}, x.closing(window.Range{Last: 1998}).bookmark)
}

func TestALetterAfterALostTailIsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, nil)
		letters := f.createTopic(defaultLetters, nil)
		require.NoError(t, f.openLetters.bookmarks.commit(t.Context(), queue{"g", "jobs"}, letters, bookmark{first: 5}))
		f.produce("a")
		f.settleAll(window.Reject)
		f.lists("0 dead-letter rejected 1")
	})
}

func FuzzParseBookmark(f *testing.F) {
	f.Add(int64(3), "1+2 4+1")
	f.Add(int64(3), "1+2 expired=4")
	f.Add(int64(1), "9223372036854775807+1")
	f.Fuzz(func(t *testing.T, offset int64, metadata string) {
		b := parseBookmark(backend.CommittedOffset{Offset: offset, Metadata: metadata})
		require.GreaterOrEqual(t, b.end(), b.first)
		require.Equal(t, b, parseBookmark(backend.CommittedOffset{Offset: b.first, Metadata: b.metadata()}))
	})
}

// countingStore counts the reads of committed offsets.
type countingStore struct {
	backend.Backend
	fetches int
}

func (s *countingStore) FetchOffsets(ctx context.Context, group string, ids []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error) {
	s.fetches++
	return s.Backend.FetchOffsets(ctx, group, ids)
}

func TestNewGroupsShareAReadingOfManyConsumerGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, nil)
		store := &countingStore{Backend: f.store}
		f.consumers.store = store
		f.produce("a", "b")
		for i := range manyConsumerGroups {
			commits := []backend.Commit{{Partition: f.jobs, CommittedOffset: backend.CommittedOffset{Offset: 1}}}
			require.NoError(t, f.store.CommitOffsets(t.Context(), fmt.Sprint("consumers", i), commits))
		}
		for i := range 10 {
			require.EqualValues(t, 1, f.startOf(fmt.Sprint("new", i)))
		}
		require.Equal(t, manyConsumerGroups, store.fetches)
	})
}
