package partition

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap/zapcore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

func tear(offsets ...int64) func(*fakeLog) {
	return func(l *fakeLog) {
		for _, o := range offsets {
			l.torn[o] = true
		}
	}
}

func numbers(n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprint(i))
	}
	return all
}

// A consumer gets everything but what cannot be read, which is counted and logged
// once, and looked for once.
func TestUnreadableOffsetsAreSkipped(t *testing.T) {
	t.Parallel()
	for name, torn := range map[string][]int64{
		"one": {700}, "the first": {0}, "the last": {999}, "several": {0, 2, 500, 502, 998, 999}, "neighbours": {40, 41, 42},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newReaderFakes(t, 1, soleReader)
				f.records.add(0, 1, natives(numbers(1000)...)...)
				f.records.change(0, tear(torn...))
				f.records.add(0, 1, natives("proves the gap")...)
				for round := range 2 {
					f.records.polls()
					got := f.consume(0, f.bounds(0).Start, manyBytes)
					require.Len(t, got, 1001-len(torn))
					for _, r := range got {
						require.NotContains(t, torn, r.Offset)
					}
					if round == 1 {
						require.LessOrEqual(t, len(f.records.polls()), 12, "what cannot be read is known")
					}
				}
				require.EqualValues(t, len(torn), f.Logs.Skipped())
				lines := messages(f.Logged, zapcore.ErrorLevel)
				require.Len(t, lines, len(torn), strings.Join(lines, "\n"))
			})
		})
	}
}

// The start of a log is found although its first message cannot be read.
func TestUnreadableStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newReaderFakes(t, 1, soleReader)
		f.records.add(0, 1, natives(numbers(1000)...)...)
		f.records.change(0, func(l *fakeLog) { l.first = 321 })
		f.records.change(0, tear(321, 500, 659, 660, 661))
		require.Equal(t, backend.Bounds{Start: 321, End: 1000}, f.bounds(0))
		require.Len(t, f.consume(0, 321, manyBytes), 1000-321-5)
		f.records.polls()
		f.part(0).expire()
		require.Equal(t, backend.Bounds{Start: 321, End: 1000}, f.bounds(0))
		require.Len(t, f.records.polls(), 3, "it is not looked for again")
	})
}

// Only a later message proves a gap. The gateway's own scans still get past such a tail.
func TestConsumersWaitBeforeAnUnreadableTail(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		first  int64
		damage func(*fakeLog)
	}{
		"all rejected": {0, tear(0, 1, 2)},
		"rejected":     {1, tear(1, 2)},
		"omitted":      {1, func(l *fakeLog) { delete(l.messages, 1); delete(l.messages, 2) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newReaderFakes(t, 1)
				f.records.add(0, 1, natives("a", "b", "c")...)
				f.records.change(0, c.damage)
				if c.first > 0 {
					got, _ := f.read(0, 0, manyBytes)
					require.Equal(t, []int64{0}, offsets(got))
				}
				read := func() []byte {
					b, _, err := f.Read(t.Context(), backend.Read{Partition: f.id(0), Offset: max(c.first, f.bounds(0).Start), MaxBytes: manyBytes})
					if err != nil {
						require.ErrorIs(t, err, backend.ErrUnavailable)
					}
					return b
				}
				for range 10 {
					require.Empty(t, read())
					time.Sleep(time.Second)
				}
				require.Zero(t, f.Logs.Skipped())
				require.Positive(t, f.env.FailedReads.Count())
				require.Len(t, messages(f.Logged, zapcore.ErrorLevel), 1)
				require.Eventually(t, func() bool { _, err := f.FindMaxTime(t.Context(), f.id(0)); return err == nil }, soon, time.Second)

				f.records.add(0, 2, natives("d")...)
				require.Eventually(t, func() bool { return len(read()) > 0 }, soon, time.Second)
				require.Equal(t, []int64{3}, offsets(f.consume(0, max(c.first, f.bounds(0).Start), manyBytes)))
			})
		})
	}
}

// What an answer leaves out without an error is passed over, but not at once: it
// may be there in a moment.
func TestMissingOffsets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newReaderFakes(t, 1, soleReader)
		f.records.add(0, 1, natives(numbers(100)...)...)
		f.records.change(0, func(l *fakeLog) {
			for o := int64(50); o < 60; o++ {
				delete(l.messages, o)
			}
		})
		got, _ := f.read(0, 50, manyBytes)
		require.Empty(t, got)
		require.Eventually(t, func() bool {
			got, _ := f.read(0, 50, manyBytes)
			return len(got) == 40
		}, soon, 10*time.Millisecond)
		readable, until := f.part(0).hidden.Gaps.After(0)
		require.Equal(t, []message.Position{0, 50}, []message.Position{readable, until})
		readable, until = f.part(0).hidden.Gaps.After(50)
		require.Equal(t, []message.Position{60, math.MaxInt64}, []message.Position{readable, until})
		require.Len(t, f.consume(0, 0, manyBytes), 90)
	})
}

// Messages without payload, which native clients can store, are records with an
// empty value.
func TestEmptyMessages(t *testing.T) {
	t.Parallel()
	f := newReaderFakes(t, 1, soleReader)
	f.records.add(0, 1, natives("", "b", "", "d", "")...)
	require.Equal(t, []int64{0, 1, 2, 3, 4}, offsets(f.consume(0, f.bounds(0).Start, manyBytes)))
}

// Retention that moves the start under a reader is told.
func TestRetentionUnderAReader(t *testing.T) {
	t.Parallel()
	f := newReaderFakes(t, 1)
	f.records.add(0, 1, natives(numbers(100)...)...)
	require.Len(t, f.consume(0, 0, manyBytes), 100)
	f.records.change(0, func(l *fakeLog) { l.first = 60 })
	f.part(0).cache.Clear() // or they are served until the start is polled again
	_, bounds, err := f.Read(t.Context(), backend.Read{Partition: f.id(0), Offset: 10, MaxBytes: 1000})
	require.ErrorIs(t, err, backend.ErrOffsetOutOfRange)
	require.Equal(t, backend.Bounds{Start: 60, End: 100}, bounds)
	f.records.change(0, func(l *fakeLog) { l.first = 100 })
	f.part(0).expire()
	require.Equal(t, backend.Bounds{Start: 100, End: 100}, f.bounds(0))
}

// What was killed between log and index lies in front of a message that has been
// acknowledged since: that one is found by its time.
func TestMessagesBehindTornOnesAreSalvaged(t *testing.T) {
	t.Parallel()
	f := newReaderFakes(t, 1, soleReader)
	for i, v := range numbers(100) {
		f.records.add(0, uint64(1000*i), natives(v)...)
	}
	f.records.change(0, tear(0, 50, 70, 99))
	whole := func(at int64, payload string) message.Message {
		m := native(payload, 0)
		m.Header.Offset = uint64(at)
		return m
	}
	f.records.change(0, func(l *fakeLog) {
		l.before = map[int64][]message.Message{
			0:  {whole(0, "torn")},
			50: {whole(50, "torn"), whole(51, "torn")},
			99: {whole(99, "torn")},
		}
	})
	for range 2 {
		got := f.consume(0, f.bounds(0).Start, manyBytes)
		require.Len(t, got, 99, "nothing lies before offset 70")
		for _, r := range got {
			require.Equal(t, fmt.Sprint(r.Offset), string(r.Value))
		}
	}
	require.EqualValues(t, 1, f.Logs.Skipped())
	require.Len(t, messages(f.Logged, zapcore.WarnLevel), 3)
	got, err := f.FindTime(t.Context(), f.id(0), 0)
	require.NoError(t, err)
	require.Zero(t, got.Offset)
}
