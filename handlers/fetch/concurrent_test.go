package fetch_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
)

// remote is a store whose counts and reads take a second each. It reads into the caller's buffer.
type remote struct {
	*fake
	unreadable backend.Partition
}

func (remote) Concurrency(backend.Logs) backend.Concurrency { return backend.Concurrency{Reads: 8} }

func roundTrip(ctx context.Context) {
	backend.Waiting(ctx)
	time.Sleep(time.Second)
}

func (r remote) Available(ctx context.Context, p backend.Partition, offset, most int64) (int64, backend.Bounds, error) {
	roundTrip(ctx)
	return r.fake.Available(ctx, p, offset, most)
}

func (r remote) Read(ctx context.Context, ask backend.Read) ([]byte, backend.Bounds, error) {
	roundTrip(ctx)
	if ask.Partition == r.unreadable {
		return nil, backend.Bounds{}, backend.ErrUnreadable
	}
	records, bounds, err := r.fake.Read(ctx, ask)
	return append(ask.Buf[:0], records...), bounds, err
}

func TestReadsPartitionsAtOnce(t *testing.T) {
	const all = 1000
	type sizes = [][]int
	for name, test := range map[string]struct {
		maxBytes, each int32
		memory         int
		unreadable     bool // the first partition
		want           sizes
		roundTrips     time.Duration
	}{
		"everything":              {all, all, all, false, sizes{{100, 100}, {110, 110}, {120, 120}, {130, 130}}, 2},
		"limit of each partition": {all, 125, all, false, sizes{{100}, {110}, {120}, nil}, 2},
		"limit of the request":    {550, all, all, false, sizes{{100, 100}, {110, 110}, {120}, nil}, 2},
		"limit of the memory":     {all, all, 320, false, sizes{{100, 100}, {110}, nil, nil}, 2},
		"oversized first batch":   {all, 10, all, false, sizes{{100}, nil, nil, nil}, 2},
		"first is unreadable":     {all, 10, all, true, sizes{nil, {110}, nil, nil}, 3},
		"first has all the space": {10, all, all, true, sizes{nil, {110}, nil, nil}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := remote{fake: store("a", "b")}
				var asks []ask
				var want []got
				for i, batches := range test.want {
					a := ask{[]string{"b", "a"}[i/2], int32(i % 2), 0, test.each}
					s.add(t, a.topic, a.index, 100+10*i, 100+10*i)
					asks, want = append(asks, a), append(want, got{a.topic, a.index, 0, 0, 2, batches})
				}
				if test.unreadable {
					s.unreadable.Topic = s.topics["b"]
				}
				req, began := request(asks...), time.Now()
				req.MaxBytes = test.maxBytes
				resp := answerTo(t, t.Context(), handler.Call{Memory: spare{n: test.memory}}, s, req)
				require.Equal(t, want, parts(t, resp))
				require.Equal(t, test.roundTrips*time.Second, time.Since(began))
			})
		})
	}
}

func TestOversizedFirstBatchTakesTheShareOfLaterPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := remote{fake: store("a")}
		s.add(t, "a", 0, 250)
		s.add(t, "a", 1, 100)
		req := request(ask{"a", 0, 0, 100}, ask{"a", 1, 0, 100})
		req.MaxBytes = 300
		require.Equal(t, []got{{"a", 0, 0, 0, 1, []int{250}}, {"a", 1, 0, 0, 1, nil}}, parts(t, answer(t, s, req)))
	})
}

// spare is a memory budget that lends at most n bytes.
type spare struct {
	handler.Memory
	n int
}

func (s spare) BufferUpTo(_ context.Context, n int) ([]byte, error) {
	return make([]byte, min(n, s.n)), nil
}
func (spare) TryReserve(context.Context, int64) (bool, error) { return true, nil }
func (spare) AwaitBuffer(_ context.Context, n int) ([]byte, error) {
	return nil, fmt.Errorf("unexpected wait for %d bytes", n)
}
