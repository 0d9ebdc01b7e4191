package partition

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func TestConsentCoversOneLoss(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		f := newWriterFakes(t, 1, withFences)
		accept := func() backend.Loss {
			loss, err := f.Logs.AcceptLoss(t.Context(), f.id(0), "User:admin")
			require.NoError(t, err)
			return loss
		}
		require.Equal(t, storedAt(0), f.append(0, recordtest.Values("a", "b")))
		for range 2 {
			require.Zero(t, accept(), "nothing is lost yet")
			require.Equal(t, storedAt(2), f.append(0, recordtest.Values("c", "d")))
			f.idle(0)
			f.cutTo(2)
			if restart { // the partition then has no fence
				f.again()
			}
			require.ErrorIs(t, f.append(0, recordtest.Values("rejected")).Err, backend.ErrStorage)
			pending, err := f.Logs.PendingLoss(t.Context(), f.id(0))
			require.NoError(t, err)
			require.Equal(t, backend.Loss{From: 2, To: 4}, pending)
			require.Equal(t, pending, accept())
			require.Zero(t, f.Logs.Refused())
			require.Equal(t, []string{"a", "b"}, f.values(0))
		}
		require.NotZero(t, f.logs.FilterField(zap.String("principal", "User:admin")).Len())
		f.again()
		require.Equal(t, storedAt(2), f.append(0, recordtest.Values("e")))
	}
}

func TestConsentEndsWithAFailedCall(t *testing.T) {
	t.Parallel()
	f := newWriterFakes(t, 1)
	require.Equal(t, storedAt(0), f.append(0, recordtest.Values("a", "b", "c")))
	f.idle(0)
	f.cutTo(2)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := f.Logs.AcceptLoss(ctx, f.id(0), "User:admin")
	require.Error(t, err)
	_, err = f.part(0).log.Probe(t.Context())
	require.ErrorIs(t, err, backend.ErrStorage)
}
