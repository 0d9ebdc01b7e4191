package host_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator/transaction"
)

func (f *fixture) ids() (ids []string) {
	all, code := f.host.List(f.Context())
	f.ok(code)
	for _, d := range all {
		ids = append(ids, d.ID)
	}
	return ids
}

// use commits a transaction of a new ID, and lets a second pass.
func (f *fixture) use(id string) {
	p := f.mustInit(id)
	f.ok(f.host.Add(f.Context(), transaction.AddRequest{ID: id, Producer: p, Partitions: []transaction.Partition{p1}}))
	_, code := f.host.End(f.Context(), transaction.EndRequest{ID: id, Producer: p, Commit: true, BumpEpoch: true})
	f.ok(code)
	f.wait(time.Second)
}

func TestIdleIDsExpireInOrderAtTheLimit(t *testing.T) {
	for _, restart := range []bool{false, true} {
		run(t, func(f *fixture) {
			f.cfg.MaxIDs = 7
			f.crash()
			f.use(id)
			f.use("used 1")
			f.mustInit("unused 1")
			f.wait(time.Second)
			f.use("used 2")
			f.wait(f.cfg.MaxTimeout + time.Second)
			f.use("recent")
			f.use("new instance")
			for _, id := range []string{"new instance", "unused 2"} {
				f.mustInit(id)
				f.wait(time.Second)
			}
			f.producer = f.mustInit(id)
			f.ok(f.write(p0))
			if restart {
				f.crash()
			}

			for _, expired := range []string{"used 1", "unused 1", "used 2", "unused 2"} {
				require.Contains(f, f.ids(), expired)
				f.use("after " + expired)
				require.NotContains(f, f.ids(), expired)
			}
			_, code := f.init("one too many")
			require.Equal(f, transaction.CoordinatorNotAvailable, code)
			require.EqualValues(f, 4, f.host.ExpiredEarly())
			f.mustInit("recent") // an existing ID needs no capacity
			f.crash()
			require.Equal(f, []string{"after unused 1", "after unused 2", "after used 1", "after used 2", id, "new instance", "recent"}, f.ids())
		})
	}
}

// Flink's subtasks each create a producer at a checkpoint, before any of them writes.
func TestNewIDsDoNotExpireEachOther(t *testing.T) {
	run(t, func(f *fixture) {
		f.cfg.MaxIDs = 3
		f.crash()
		for _, id := range []string{id, "old 1", "old 2"} {
			f.use(id)
		}
		f.wait(f.cfg.MaxTimeout)
		subtasks := []string{"subtask 1", "subtask 2", "subtask 3"}
		for _, id := range subtasks {
			f.mustInit(id)
		}
		require.Equal(f, subtasks, f.ids())
	})
}

func TestUnfinishedTransactionNeverExpiresEarly(t *testing.T) {
	run(t, func(f *fixture) {
		f.cfg.MaxIDs = 1
		f.crash()
		f.ok(f.write(p0))
		f.store.Fail("marker")
		f.ok(f.end(true, true))
		f.wait(2 * f.cfg.MaxTimeout)
		_, code := f.init("other")
		require.Equal(f, transaction.CoordinatorNotAvailable, code)
		require.Equal(f, transaction.PrepareCommit, f.state())
	})
}

func TestFailedEarlyExpiryIsSavedLater(t *testing.T) {
	run(t, func(f *fixture) {
		f.cfg.MaxIDs = 1
		f.crash()
		f.store.Fail("save")
		_, code := f.init("other")
		require.Equal(f, transaction.CoordinatorNotAvailable, code)
		f.store.Fail()
		f.mustInit("other")
		f.wait(time.Minute)
		f.crash()
		require.Equal(f, []string{"other"}, f.ids())
	})
}

func TestConcurrentNewIDsStayWithinTheLimit(t *testing.T) {
	run(t, func(f *fixture) {
		f.cfg.MaxIDs = 4
		f.crash()
		var clients sync.WaitGroup
		for client := range 8 {
			clients.Go(func() {
				for n := 0; n < 50; {
					if _, code := f.init(fmt.Sprint(client, n)); code == transaction.None {
						n++
					} else {
						time.Sleep(time.Millisecond)
					}
				}
			})
		}
		clients.Wait()
		require.LessOrEqual(f, len(f.ids()), 4)
		require.EqualValues(f, 1+8*50, int(f.host.ExpiredEarly())+len(f.ids()))
	})
}

// expireCommitted commits a transaction, and lets another ID take its place in a table of one. It
// returns the request that has committed.
func (f *fixture) expireCommitted() transaction.EndRequest {
	commit := transaction.EndRequest{ID: id, Producer: f.producer, Commit: true, BumpEpoch: true}
	f.ok(f.write(p0))
	f.ok(f.repeat(commit))
	f.wait(f.cfg.MaxTimeout + time.Second)
	f.ok(f.repeat(commit))
	f.mustInit("other")
	return commit
}

func (f *fixture) repeat(r transaction.EndRequest) transaction.Code {
	_, code := f.host.End(f.Context(), r)
	return code
}

func TestOnlyACommitOfAnUnknownIDIsFencedAtTheLimit(t *testing.T) {
	run(t, func(f *fixture) {
		f.cfg.MaxIDs = 1
		logs := f.observe()
		commit := f.expireCommitted()
		require.Equal(f, transaction.ProducerFenced, f.repeat(commit))
		require.Equal(f, 1, logs.FilterMessageSnippet("cannot confirm a commit").FilterMessageSnippet("transactions.max_ids").Len())
		require.Equal(f, 1, logs.FilterMessageSnippet("its records may be lost").Len())
		f.crash()
		require.Equal(f, transaction.ProducerFenced, f.repeat(commit))
		require.Equal(f, []string{"other"}, f.ids())

		require.Equal(f, transaction.InvalidProducerIDMapping, f.end(false, true))
		require.Equal(f, transaction.InvalidProducerIDMapping, f.write(p0))
		require.Equal(f, transaction.InvalidProducerIDMapping, f.sendOffset(1))

		f.cfg.MaxIDs = 2
		f.crash()
		require.Equal(f, transaction.InvalidProducerIDMapping, f.repeat(commit), "below the limit, as in Kafka")
	})
}

func TestCommitOfAnIDThatWasTakenAgainIsFencedAtTheLimit(t *testing.T) {
	run(t, func(f *fixture) {
		f.cfg.MaxIDs = 1
		f.crash()
		commit := f.expireCommitted()
		f.producer = f.mustInit(id)
		f.ok(f.write(p1))
		require.Equal(f, transaction.ProducerFenced, f.repeat(commit))
		require.Equal(f, transaction.Ongoing, f.state(), "the new producer's transaction")

		f.cfg.MaxIDs = 2
		f.crash()
		require.Equal(f, transaction.InvalidProducerIDMapping, f.repeat(commit), "below the limit, as in Kafka")
	})
}

func TestTableIsAtItsLimitWhileOneIDReplacesAnother(t *testing.T) {
	run(t, func(f *fixture) {
		f.cfg.MaxIDs = 1
		f.crash()
		commit := f.expireCommitted()
		f.store.Intercept(func(_ string, apply func()) error {
			time.Sleep(time.Second)
			apply()
			return nil
		})
		var replacing sync.WaitGroup
		replacing.Go(func() { f.init("third") })
		for range 8 {
			require.Equal(f, transaction.ProducerFenced, f.repeat(commit))
			f.wait(400 * time.Millisecond)
		}
		replacing.Wait()
		require.Equal(f, []string{"third"}, f.ids())
	})
}

func TestEarlyExpiryIsLoggedOnceAMinute(t *testing.T) {
	run(t, func(f *fixture) {
		f.cfg.MaxIDs = 1
		logs := f.observe()
		for n := range 90 {
			f.mustInit(fmt.Sprint(n))
			f.wait(time.Second)
		}
		require.EqualValues(f, 90, f.host.ExpiredEarly())
		require.Equal(f, 2, logs.Len())
		require.Equal(f, 2, logs.FilterMessageSnippet("transactions.max_ids").FilterMessageSnippet("raise the limit").Len())
	})
}
