package fair

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// serve lets so many requests pass, one at a time, of callers that ask again at once. It returns the bytes
// that have passed, by the size of the requests.
func serve(g *Gate, requests int) map[int64]int64 {
	passed := map[int64]int64{}
	for range requests {
		next := g.queue[0]
		g.SetLimit(1)
		g.SetLimit(0)
		<-next.granted
		next.Leave()
		passed[next.size] += next.size
		g.enqueue(next.size)
	}
	return passed
}

func TestSharesDoNotGrowWithTheSizeOfRequests(t *testing.T) {
	g := NewGate(0, Options{Lapse: time.Hour})
	for _, size := range []int64{100_000, 10_000, 1000} {
		g.enqueue(size)
	}
	passed := serve(g, 10_000)
	equalShare := (passed[1000] + passed[10_000] + passed[100_000]) / 3
	require.LessOrEqual(t, passed[100_000], equalShare)
	for size, bytes := range passed {
		require.Greater(t, bytes, equalShare/3, size)
	}
}

func TestSmallRequestPassesACrowd(t *testing.T) {
	g := NewGate(0, Options{Lapse: time.Hour})
	for range 200 {
		g.enqueue(1 << 20)
	}
	for range 2000 {
		serve(g, 1)
		require.Zero(t, g.place(1000))
	}
	for len(g.queue) > 0 {
		require.Zero(t, g.place(1000), "also while the crowd shrinks")
		g.SetLimit(g.used + 1)
	}
}

func TestOnlySmallRequestsUseTheHeadroom(t *testing.T) {
	g := NewGate(1000, Options{Headroom: 160, Lapse: time.Hour})
	first := g.TryEnter(1000)
	large := g.enqueue(5000)
	require.Nil(t, g.TryEnter(11))
	for range 16 {
		require.NotNil(t, g.TryEnter(10))
	}
	require.Nil(t, g.TryEnter(10))
	first.Leave()
	first.Leave()
	<-large.granted
	require.EqualValues(t, 5160, g.used)
}

func TestSmallRequestsDoNotStarveALargeOne(t *testing.T) {
	g := NewGate(0, Options{Headroom: 1 << 20, Lapse: time.Hour})
	g.enqueue(100_000)
	for range 198 {
		require.NotNil(t, g.TryEnter(1000))
	}
	require.Nil(t, g.TryEnter(1000))
}

func TestTicketLapsesUntilItIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(1, Options{Lapse: time.Second})
		slow := g.TryEnter(10)
		next, err := g.Enter(t.Context(), 20)
		require.NoError(t, err)
		next.Use()
		slow.Use()
		time.Sleep(time.Hour)
		next.Leave()
		require.Nil(t, g.TryEnter(1))
		slow.Leave()
		require.Zero(t, g.used)
	})
}

func TestLapseCanBeExtended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := 0
		g := NewGate(1, Options{Lapse: time.Second, Extend: func() bool {
			asked++
			return asked < 3
		}})
		g.TryEnter(10)
		_, err := g.Enter(t.Context(), 10)
		require.NoError(t, err)
		require.Equal(t, 3, asked)
	})
}

// With a limit of 1, the ticket is granted and the context has ended, so Enter may notice either.
func TestEndedContextLeavesNothingBehind(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for i := range int64(200) {
		g := NewGate(i%2, Options{Lapse: time.Hour})
		ticket, err := g.Enter(ctx, 10)
		require.Equal(t, ticket == nil, err != nil)
		ticket.Leave()
		require.Zero(t, g.used)
		require.Empty(t, g.queue)
	}
}
