package partition

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// overlap starts an Append to partition 0, and returns when it has reported its place in the queue.
func (f *writerFakes) overlap(b recordtest.Batch, follows bool) *appending {
	a, queued := &appending{done: make(chan backend.Appended, 1)}, make(chan struct{})
	ctx := backend.WithQueued(f.Context(), func() { close(queued) })
	go func() {
		a.done <- f.Append(ctx, []backend.Append{{Partition: f.id(0), Batch: b.Batch(f), Follows: follows}})[0]
	}()
	<-queued
	return a
}

// A new producer may begin at any sequence, so only Follows keeps its later batches back.
func TestBatchesBehindOneThatFails(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]fault{"stored": fine, "not sent": unavailable, "unanswered": lostUnwritten, "unanswered but stored": lostWritten} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newWriterFakes(t, 1)
				require.Equal(t, storedAt(0), f.append(0, recordtest.Values("first")))
				arrived, let := f.hold()
				f.writes.fails(fault)
				batches := []recordtest.Batch{by(1, 0, "a"), by(1, 1, "b"), by(1, 2, "c")}
				calls := []*appending{f.overlap(batches[0], false)}
				<-arrived
				calls = append(calls, f.overlap(batches[1], true), f.overlap(batches[2], true))
				let(10)
				var errs []error
				for _, call := range calls {
					errs = append(errs, call.wait(t).Err)
				}
				switch fault {
				case fine:
					require.Equal(t, []error{nil, nil, nil}, errs)
					require.Equal(t, []int{1, 1, 2}, f.writes.sent(), "the queued batches share a send")
				case unavailable:
					require.Equal(t, []error{backend.ErrUnavailable, backend.ErrOutOfOrderSequence, backend.ErrOutOfOrderSequence}, errs)
				default:
					require.Equal(t, []error{nil, recovery.ErrUnresolved, recovery.ErrUnresolved}, errs)
				}
				for _, b := range batches {
					require.NoError(t, f.append(0, b).Err)
				}
				require.Equal(t, []string{"first", "a", "b", "c"}, f.values(0))
			})
		})
	}
}

func TestAppendSendsToAllPartitionsAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newWriterFakes(t, 20)
		arrived, let := f.hold()
		var batches []backend.Append
		for i := range int32(20) {
			batches = append(batches, backend.Append{Partition: f.id(i), Batch: recordtest.Values("a").Batch(t)})
		}
		done := make(chan []backend.Appended)
		go func() { done <- f.Append(t.Context(), batches) }()
		synctest.Wait()
		require.Len(t, arrived, 20)
		let(20)
		for _, result := range <-done {
			require.Equal(t, storedAt(0), result)
		}
	})
}

// pollsOfRecords counts the polls for the records at an offset since the last call.
func (f *readerFakes) pollsOfRecords(offset uint64) (n int) {
	for _, a := range f.records.polls() {
		if a.from == iggcon.OffsetPollingStrategy(offset) {
			n++
		}
	}
	return n
}

// tenReaders reads the one record at an offset ten times at once.
func (f *readerFakes) tenReaders(offset int64) *sync.WaitGroup {
	var readers sync.WaitGroup
	for range 10 {
		readers.Go(func() {
			if got, _ := f.read(0, offset, manyBytes); len(got) != 1 || got[0].Offset != offset {
				f.Errorf("read %v at offset %d", got, offset)
			}
		})
	}
	synctest.Wait()
	return &readers
}

// A poll can show the new end before the writer has put its batch into the cache.
func TestReadersWaitForTheSendInFlight(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newWriterFakes(t, 1)
		require.Equal(t, storedAt(0), f.append(0, recordtest.Values("a", "a")))
		answer := make(chan struct{})
		f.records.next(func() { <-answer }) // the writer's poll after its send
		call := f.overlap(recordtest.Values("b"), false)
		synctest.Wait()
		require.NoError(t, f.part(0).log.PollEnd(t.Context()))
		f.records.polls()
		readers := f.tenReaders(2)
		close(answer)
		readers.Wait()
		require.Equal(t, storedAt(2), call.wait(t))
		require.Empty(t, f.records.polls())
	})
}

func TestTailReadersShareOnePollOfNativeMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newReaderFakes(t, 1)
		f.records.add(0, 1, natives("a")...)
		f.bounds(0)
		f.read(0, 1, manyBytes) // at the end
		f.records.add(0, 1, natives("b")...)
		require.NoError(t, f.part(0).log.PollEnd(t.Context()))
		answer := make(chan struct{})
		f.records.next(func() { <-answer })
		readers := f.tenReaders(1)
		close(answer)
		readers.Wait()
		f.tenReaders(1).Wait()
		require.Equal(t, 1, f.pollsOfRecords(1))
	})
}

func TestWriterGathersTheSuccessorsOfAnsweredBatches(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newWriterFakes(t, 1)
		require.Equal(t, storedAt(0), f.append(0, recordtest.Values("first")))
		arrived, let := f.hold()
		next := func() *appending { return f.overlap(recordtest.Values("x"), false) }
		answer := func(call *appending) {
			time.Sleep(4 * time.Millisecond)
			let(1)
			require.NoError(t, call.wait(t).Err)
			synctest.Wait()
		}
		a := next()
		require.Equal(t, 1, <-arrived)
		b := next()
		answer(a)
		require.Empty(t, arrived, "b waits for the successor of a")
		next()
		synctest.Wait()
		require.Len(t, arrived, 1, "and no longer")
		require.Equal(t, 2, <-arrived)
		answer(b)
		d := next()
		require.Equal(t, 1, <-arrived, "the wait for a second successor ends")
		answer(d)
		e := next()
		synctest.Wait()
		require.Len(t, arrived, 1, "a producer with one request in flight never waits")
		answer(e)
	})
}

func TestWriterGathersLongerAfterLargeBatches(t *testing.T) {
	t.Parallel()
	for size, sends := range map[int]int{1: 1, 16 << 10: 0} {
		synctest.Test(t, func(t *testing.T) {
			f := newWriterFakes(t, 1)
			require.Equal(t, storedAt(0), f.append(0, recordtest.Values("first")))
			arrived, let := f.hold()
			next := func() *appending { return f.overlap(recordtest.Values(strings.Repeat("x", size)), false) }
			next()
			require.Equal(t, 1, <-arrived)
			next()
			next()
			let(1)
			require.Equal(t, 2, <-arrived)
			last := next()
			time.Sleep(4 * time.Millisecond)
			let(1)
			time.Sleep(3 * time.Millisecond)
			require.Len(t, arrived, sends)
			require.Equal(t, 1, <-arrived)
			let(1)
			require.NoError(t, last.wait(t).Err)
		})
	}
}
