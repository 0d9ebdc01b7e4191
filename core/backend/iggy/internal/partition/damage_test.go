package partition

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
)

func (f *txnFakes) batchFormat() bool { return slices.Contains(f.configs, topicconfig.FormatBatch) }

// pair is the i-th batch of producer 1. Its two values are their offsets.
func pair(i int) recordtest.Batch {
	return by(1, int32(2*i), strconv.Itoa(2*i), strconv.Itoa(2*i+1)).At(recordtest.Time + 10*int64(i))
}

func (f *txnFakes) appendPairs(n int) {
	f.Helper()
	for i := range n {
		require.Equal(f, storedAt(int64(2*i)), f.append(0, pair(i)))
	}
	f.idle(0)
}

// damagePairs makes the server fail to read some batches of appendPairs.
func (f *txnFakes) damagePairs(indexes ...int) {
	for _, i := range indexes {
		if f.batchFormat() {
			f.damage(int64(i))
		} else {
			f.damage(int64(2*i), int64(2*i+1))
		}
	}
}

func (f *txnFakes) damage(positions ...int64) {
	f.records.change(0, func(l *fakeLog) { l.damaged = append(l.damaged, positions...) })
}

func (f *txnFakes) heal() { f.records.change(0, func(l *fakeLog) { l.damaged = nil }) }

// requireReadable checks that a read of an offset gets the batch that has it, or else waits.
func (f *txnFakes) requireReadable(offset int64, readable bool) {
	f.Helper()
	got, _, err := f.Read(f.Context(), backend.Read{Partition: f.id(0), Offset: offset, MaxBytes: 1, AtLeastOne: true})
	if !readable {
		require.ErrorIs(f, err, backend.ErrUnreadable, "offset %d", offset)
		return
	}
	require.NoError(f, err, "offset %d", offset)
	require.Contains(f, string(got), strconv.FormatInt(offset, 10))
	_, err = f.part(0).Stable(f.Context())
	require.NoError(f, err, "every fetch needs it")
}

func TestIntactBatchesStayReadable(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		rapid.SyncTest(rt, func(rt *rapid.T) {
			f := newBatchFakes(bubbled{t, rt}, withFences, noCache, func(f *fakes) {
				if rapid.Bool().Draw(rt, "record format") {
					f.configs = nil
				}
			})
			n := rapid.IntRange(1, 8).Draw(rt, "batches")
			f.appendPairs(n)
			rapid.SampledFrom([]func(){func() {}, f.kill, f.again}).Draw(rt, "restart")()
			damaged := rapid.SliceOfDistinct(rapid.IntRange(0, n-1), rapid.ID).Draw(rt, "damaged")
			f.damagePairs(damaged...)
			for _, i := range rapid.SliceOf(rapid.IntRange(0, n-1)).Draw(rt, "reads") {
				f.requireReadable(int64(2*i), !slices.Contains(damaged, i))
			}
			if rapid.Bool().Draw(rt, "healed") {
				f.heal()
				damaged = nil
			} else {
				for i := range n {
					f.requireReadable(int64(2*i), !slices.Contains(damaged, i))
				}
				for range damaged {
					_, err := f.AcceptLoss(context.Background(), f.id(0), "operator")
					require.NoError(rt, err)
				}
				if rapid.Bool().Draw(rt, "healed too late") {
					f.heal()
				}
			}
			f.checkAllHoles(context.Background())
			require.Zero(rt, f.Damaged()+f.Logs.Refused())
			rapid.SampledFrom([]func(){func() {}, f.kill, f.again}).Draw(rt, "second restart")()
			next := f.append(0, pair(n))
			require.NoError(rt, next.Err)
			require.GreaterOrEqual(rt, next.BaseOffset, int64(2*n), "no offset is given twice")
			var want []string
			for offset := range 2 * n {
				if !slices.Contains(damaged, offset/2) {
					want = append(want, fmt.Sprintf("%d=%d", offset, offset))
				}
			}
			want = append(want, fmt.Sprintf("%d=%d", next.BaseOffset, 2*n), fmt.Sprintf("%d=%d", next.BaseOffset+1, 2*n+1))
			f.kill()
			require.Equal(rt, fmt.Sprint(want), "["+f.consumed(0)+"]")
		})
	})
}

func TestDamagedLastBatchHidesOnlyTheEnd(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		f.appendPairs(3)
		f.kill()
		f.damagePairs(2)
		f.requireReadable(2, true)
		f.requireReadable(6, false) // a consumer that has read it all is not out of range
		_, err := f.Bounds(t.Context(), f.id(0))
		require.ErrorIs(t, err, backend.ErrUnreadable)
		require.ErrorIs(t, f.append(0, recordtest.Values("new")).Err, backend.ErrUnreadable)
		end, err := f.part(0).EpochEnd(t.Context(), f.part(0).bounds.History.Current()-1)
		require.NoError(t, err)
		require.GreaterOrEqual(t, end.Offset, int64(6), "nothing is truncated")
		found, err := f.FindTime(t.Context(), f.id(0), recordtest.Time+10)
		require.NoError(t, err)
		require.EqualValues(t, 2, found.Offset)
		_, err = f.FindTime(t.Context(), f.id(0), recordtest.Time+20)
		require.ErrorIs(t, err, backend.ErrUnreadable)
		require.EqualValues(t, 1, f.Logs.Refused())

		want := backend.Loss{From: 4, To: backend.UnknownEnd, Unreadable: true}
		pending, err := f.PendingLoss(t.Context(), f.id(0))
		require.NoError(t, err)
		require.Equal(t, want, pending)
		require.Equal(t, want, f.acceptLoss())
		require.Equal(t, 2, f.Logged.FilterField(zap.String("offsets", "from 4 on")).Len())
		require.Empty(t, f.consumed(4), "the gap")
		require.Equal(t, storedAt(4+1<<31), f.append(0, recordtest.Values("new")))
	}, withFences)
}

func TestOnlyMessageIsDamaged(t *testing.T) {
	eachFormat(t, func(t *testing.T, f *txnFakes) {
		require.Equal(t, storedAt(0), f.append(0, recordtest.Values("a")))
		f.kill()
		f.damage(0)
		f.requireReadable(0, false)
		require.True(t, f.acceptLoss().Unreadable)
		f.kill()
		next := f.append(0, recordtest.Values("b"))
		require.NoError(t, next.Err)
		require.Positive(t, next.BaseOffset)
		f.requireLog(fmt.Sprint(next.BaseOffset, "=b"))
	})
}

// storedHoles is version 1 of the format. It must stay readable.
const storedHoles = `[{"first":1,"next":3,"from":2,"to":6}]`

func TestHolesAreReportedWithOffsetsUntilTheyHeal(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		f.appendPairs(4)
		f.damagePairs(1, 2)
		f.requireReadable(2, false)
		for range 2 {
			f.checkAllHoles(t.Context())
			f.again()
		}
		require.Equal(t, 1, f.Logged.FilterField(zap.String("offsets", "2 to 5")).Len())
		require.EqualValues(t, 1, f.Damaged())
		key := metastore.SetHoles(f.id(0), nil).Key
		value, _ := f.Journal.Get(key)
		require.Equal(t, storedHoles, string(value))
		require.Error(t, metastore.CheckFormat(key, []byte("v2:"+storedHoles)))
		require.Equal(t, storedAt(8), f.append(0, pair(4)))
		require.Zero(t, f.Logs.Refused())

		f.heal()
		f.checkAllHoles(t.Context())
		f.again()
		require.Zero(t, f.Damaged())
	}, noCache)
}

func TestHoleIsStillReportedAfterAnInterruptedMeasurement(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		f.appendPairs(4)
		f.damagePairs(1, 2)
		f.requireReadable(2, false)
		var failAfter func(polls int)
		failAfter = func(polls int) {
			if polls == 0 {
				f.records.fail(backend.ErrUnavailable)
			} else {
				f.records.next(func() { failAfter(polls - 1) })
			}
		}
		for polls := 0; ; polls++ {
			failAfter(polls)
			_, err := f.PendingLoss(t.Context(), f.id(0))
			f.records.next(nil)
			f.records.fail(nil)
			require.EqualValues(t, 1, f.Damaged(), "Iggy has failed after %d polls", polls)
			if err == nil {
				return
			}
			require.ErrorIs(t, err, backend.ErrUnavailable)
		}
	}, noCache)
}

func TestLongHoleTakesFewPolls(t *testing.T) {
	eachFormat(t, func(t *testing.T, f *txnFakes) {
		f.writes.write(0, natives(numbers(3000)...))
		for at := range int64(2998) {
			f.damage(at + 1)
		}
		f.records.polls()
		p := f.part(0)
		hole, err := p.log.HoleAt(t.Context(), p.log.Poll, 1)
		require.NoError(t, err)
		require.Equal(t, bounds.Hole{First: 1, Next: 2999}, hole)
		require.Less(t, len(f.records.polls()), 150)
	})
}

func TestProducersAreFoundAroundAHole(t *testing.T) {
	eachFormat(t, func(t *testing.T, f *txnFakes) {
		now := func(b recordtest.Batch) recordtest.Batch { return b.At(time.Now().UnixMilli()) }
		intact, damaged := now(by(1, 0, "intact")), now(by(1, 1, "damaged"))
		for i, b := range []recordtest.Batch{intact, damaged, now(by(2, 0, "last"))} {
			require.Equal(t, storedAt(int64(i)), f.append(0, b))
		}
		time.Sleep(time.Minute)
		f.kill()
		f.damage(1)
		require.Equal(t, twice(0), f.append(0, intact))
		require.ErrorIs(t, f.append(0, damaged).Err, backend.ErrUnreadable, "it may be a retry")
		require.Equal(t, storedAt(3), f.append(0, now(by(3, 0, "of an unknown producer"))))
		require.Equal(t, storedAt(4), f.append(0, now(by(1, 2, "follows the damaged one"))))
		require.ErrorIs(t, f.append(0, damaged).Err, backend.ErrUnreadable)
		f.heal()
		f.checkAllHoles(t.Context())
		require.Equal(t, twice(1), f.append(0, damaged))
	})
}

func TestDamagedMarker(t *testing.T) {
	t.Parallel()
	for _, checkpointed := range []bool{false, true} {
		t.Run(fmt.Sprint("checkpointed ", checkpointed), func(t *testing.T) {
			eachFormat(t, func(t *testing.T, f *txnFakes) {
				require.NoError(t, f.append(0, recordtest.Values("plain")).Err)
				f.transact(7, 0, "aborted")
				f.mark(7, false)
				f.transact(7, 1, "committed")
				if f.mark(7, true); checkpointed {
					f.checkpoint()
				}
				f.kill()
				f.damage(2)
				f.requireReadable(2, false)
				if !checkpointed {
					require.Equal(t, []string{"plain"}, f.committed())
					require.EqualValues(t, 1, f.Logs.Refused())
					_, err := f.OpenTransactions(t.Context())
					require.NoError(t, err, "other partitions do not depend on this one")
				}
				require.Equal(t, backend.Loss{From: 2, To: 3, Unreadable: true}, f.acceptLoss())
				f.requireCommitted("plain", "committed")

				// A truncation makes the index read the whole log again.
				f.transact(8, 0, "lost")
				f.loseLast(1)
				f.acceptLoss()
				f.requireCommitted("plain", "committed")
			}, noCache)
		})
	}
}

func TestTruncationBehindADamagedBatchIsAccepted(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		f.appendPairs(3)
		f.again()
		f.damagePairs(1)
		f.loseLast(1)
		f.acceptLoss()
		next := f.append(0, recordtest.Values("new"))
		require.NoError(t, next.Err)
		f.heal()
		f.requireLog(fmt.Sprint("0=0 1=1 2=2 3=3 ", next.BaseOffset, "=new"))
	})
}

func TestRetentionGetsPastAHole(t *testing.T) {
	eachFormat(t, func(t *testing.T, f *txnFakes) {
		f.appendPairs(3)
		time.Sleep(time.Hour)
		require.Equal(t, storedAt(6), f.append(0, pair(3)))
		f.again()
		f.damagePairs(0, 2)
		log, since := f.part(0).ForRetention(), time.Now().Add(-time.Minute).UnixMilli()
		b, err := log.Bounds(t.Context())
		require.NoError(t, err)
		appended, found, err := log.FirstAppended(t.Context(), b.Start, b.End)
		require.NoError(t, err)
		require.True(t, found && appended < since)
		retained, err := log.AppendedSince(t.Context(), since)
		require.NoError(t, err)
		require.NoError(t, log.DeleteBefore(t.Context(), retained))
		require.EqualValues(t, 4, f.bounds(0).Start, "the age of the second damaged batch is unknown")
	})
}

func TestBatchesThatExpireWhileTheGatewayIsDown(t *testing.T) {
	eachFormat(t, func(t *testing.T, f *txnFakes) {
		f.appendPairs(1)
		f.again()
		require.Equal(t, storedAt(2), f.append(0, pair(1)))
		f.kill()
		f.records.change(0, func(l *fakeLog) { l.first = l.last + 1 })
		end := f.bounds(0).End
		require.GreaterOrEqual(t, end, int64(4))
		require.Empty(t, f.consumed(4), "a consumer that has read everything is in range")
		f.kill()
		require.Equal(t, end, f.append(0, pair(2)).BaseOffset)
		for range 2 {
			require.Equal(t, fmt.Sprintf("%d=4 %d=5", end, end+1), f.consumed(4))
			f.kill()
		}
		require.Zero(t, f.Logs.Refused()+f.Damaged())
	}, withFences)
}
