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

func TestOnlySmallRequestsUseTheHeadroom(t *testing.T) {
	for _, inUse := range []int64{1000, 5000} {
		g := NewGate(1000, Options{Allowance: 1000, Headroom: 256, Lapse: time.Hour})
		first := g.TryEnter(inUse)
		large := g.enqueue(g.Place(5000), 5000)
		for range 32 {
			require.NotNil(t, g.TryEnter(8))
			require.Nil(t, g.TryEnter(16))
		}
		require.Nil(t, g.TryEnter(8))
		first.Leave()
		first.Leave()
		<-large.granted
		require.EqualValues(t, 5256, sum(g.used[:]))
	}
}

func TestSmallestRequestWaitsForNoLargerOne(t *testing.T) {
	g := NewGate(1000, Options{Lapse: time.Hour})
	require.NotNil(t, g.TryEnter(5000))
	require.Nil(t, g.TryEnter(100))
	for _, size := range []int64{60, 20} {
		require.NotNil(t, g.TryEnter(size))
		require.Nil(t, g.TryEnter(size))
	}
	g.SetLimit(0)
	require.Nil(t, g.TryEnter(1))
}

func TestNegativeLimitTakesFromTheHeadroom(t *testing.T) {
	g := NewGate(-250, Options{Headroom: 256, Lapse: time.Hour})
	require.NotNil(t, g.TryEnter(10))
	require.Nil(t, g.TryEnter(10))
}

func TestSmallRequestsDoNotStarveALargeOne(t *testing.T) {
	g := NewGate(0, Options{Allowance: 198_000, Headroom: 1 << 20, Lapse: time.Hour})
	g.enqueue(g.Place(100_000), 100_000)
	for range 198 {
		require.NotNil(t, g.TryEnter(1000))
	}
	require.Nil(t, g.TryEnter(1000))
}

func TestPassCountsOnlyOnceItIsUsed(t *testing.T) {
	g := NewGate(1, Options{})
	first, second := g.TryPass(10), g.TryPass(10)
	require.NotNil(t, second)
	first.Use()
	require.Nil(t, g.TryPass(10))
	second.Leave()
	require.Nil(t, g.TryPass(10))
	first.Leave()
	require.NotNil(t, g.TryPass(10))
}

func TestTicketLapsesUntilItIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(1, Options{Lapse: time.Second})
		slow := g.TryEnter(10)
		next, err := g.Enter(t.Context(), g.Place(20), 20)
		require.NoError(t, err)
		next.Use()
		slow.Use()
		time.Sleep(time.Hour)
		next.Leave()
		require.Nil(t, g.TryEnter(10))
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
		_, err := g.Enter(t.Context(), g.Place(10), 10)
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
		ticket, err := g.Enter(ctx, g.Place(10), 10)
		require.Equal(t, ticket == nil, err != nil)
		ticket.Leave()
		require.Zero(t, g.used)
		require.Zero(t, g.queue.waiting)
	}
}
