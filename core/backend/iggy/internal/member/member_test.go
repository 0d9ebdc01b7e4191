package member

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/faketest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
)

// Package control tests members together with a controller.

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestLeaseCountsFromItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, first := newLease(20*time.Second, 20*time.Second, zap.NewNop()), time.Now()
		require.ErrorIs(t, l.current(t.Context()), backend.ErrUnavailable)
		require.NoError(t, l.begin(first))
		time.Sleep(time.Second)
		second := time.Now()
		time.Sleep(5 * time.Second)
		require.NoError(t, l.extend(second))
		require.NoError(t, l.extend(first), "a late response does not shorten it")

		time.Sleep(13*time.Second - 1)
		require.NoError(t, l.current(t.Context()))
		time.Sleep(time.Nanosecond)
		require.ErrorIs(t, l.extend(time.Now()), backend.ErrUnavailable, "90% have passed")
		require.ErrorIs(t, l.current(t.Context()), backend.ErrUnavailable)
	})
}

func TestPromotedLeaseIsTheJournals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, own := newLease(time.Hour, time.Hour, zap.NewNop()), faketest.NewJournal()
		require.NoError(t, l.begin(time.Now()))
		l.promote(own)
		own.Outdate(backend.ErrUnavailable)
		require.Error(t, l.current(t.Context()), "the granted lease no longer counts")
		own.Outdate(nil)
		time.Sleep(2 * time.Hour)
		require.NoError(t, l.current(t.Context()))
	})
}

// Whoever waits for a position finds that Changed has returned.
func TestChangedComesBetweenViewAndPosition(t *testing.T) {
	var m *cache
	var reported [][]string
	m = newCache(protocol.Header{}, func(keys []string) {
		reported = append(reported, keys)
		require.Len(t, m.state.Load().view.Membership().Gateways, len(keys))
		require.Zero(t, m.published.Load().position)
	})
	m.replace(pairs.New(), cursor{source: uuid.New()})
	joined := protocol.NewChange(protocol.Member{Incarnation: uuid.New(), Lease: time.Second, Announced: true}.Set())
	require.NoError(t, m.apply(protocol.FetchResponse{Position: 1, Changes: []protocol.Change{joined}}))
	require.Equal(t, [][]string{nil, {joined.Key}}, reported)
	require.EqualValues(t, 1, m.published.Load().position)
}
