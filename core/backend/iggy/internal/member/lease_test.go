package member

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/faketest"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/common/peer/peertest"
)

// The partitions of a revoked member may have moved, although it now holds the journal.
func TestPromotionConfirmsOnlyAListedMember(t *testing.T) {
	t.Parallel()
	peers := peertest.Start(t)
	for revoked, want := range map[bool]error{false: nil, true: backend.ErrUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			m := New(Config{LeaseTime: time.Minute, Incarnation: uuid.New()}, Deps{Peers: peers, Log: zap.NewNop()})
			defer m.tasks.Stop()
			require.NoError(t, m.lease.begin(time.Now()))
			time.Sleep(m.lease.grace)
			result := make(chan error, 1)
			go func() { result <- m.lease.current(t.Context()) }()
			synctest.Wait()
			require.Empty(t, result)

			own := faketest.NewJournal()
			stored := protocol.Member{Incarnation: m.cfg.Incarnation, Lease: time.Minute, Revoked: revoked}
			require.NoError(t, own.Commit(t.Context(), []journal.Change{stored.Set()}))
			m.Promote(own)
			require.ErrorIs(t, <-result, want)
			require.ErrorIs(t, m.lease.current(t.Context()), want)
		})
	}
}
