package control

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
)

// An incarnation that is removed before its first lease joins again, possibly between two checks.
func TestEachRevocationGetsItsGrace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		joined := protocol.Member{Incarnation: uuid.New(), Lease: time.Hour, Grace: time.Second}
		revoked := joined
		revoked.Revoked = true
		o := newMonitor(&Controller{Deps: Deps{Log: zap.NewNop()}})
		w := &watch{probing: true}
		ends := func(m protocol.Member) bool {
			o.check(t.Context(), m, w)
			return o.sessions.get(m.Incarnation).ended
		}
		for range 2 {
			o.sessions = newSessions([]protocol.Member{joined})
			require.False(t, ends(joined))
			require.False(t, ends(revoked))
			time.Sleep(joined.Grace - 1)
			require.False(t, ends(revoked))
			time.Sleep(time.Nanosecond)
			require.True(t, ends(revoked))
		}
	})
}
