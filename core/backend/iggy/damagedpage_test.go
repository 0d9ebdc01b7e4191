package iggy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// damageBase returns a partition whose base cannot be read at the offsets 2 to 5, after a consumer has tried 4.
func damageBase(t *testing.T) (b *box, p backend.Partition, repair func()) {
	server := iggytest.StandIn(t, iggytest.At(iggytest.ClusterVersion()))
	b = newBox(t, server)
	p = b.createRewritten("t", "batch")
	keys := []string{"a", "b", "c", "d", "e", "f", "g", "h"}
	for _, key := range keys { // each is a page, and two are a send
		b.put(p, append([]byte("value of "+key), make([]byte, 900_000)...), key)
	}
	b.churn(p)
	b.rewrite(p)
	var repairs []func()
	for _, key := range keys[2:6] {
		repairs = append(repairs, server.Corrupt("value of "+key))
	}
	b.reopen()
	require.Empty(t, b.store.Outages())
	_, _, err := b.read(p, 4, 1)
	require.ErrorIs(t, err, backend.ErrUnreadable)
	return b, p, func() {
		for _, repair := range repairs {
			repair()
		}
	}
}

func TestDamagedPagesAreListedAndAcceptedAtOnce(t *testing.T) {
	t.Parallel()
	b, p, _ := damageBase(t)
	outages := b.store.Outages()
	require.Len(t, outages, 1)
	require.Equal(t, p, outages[0].Partition)
	require.Equal(t, problem.UnreadableRecords, outages[0].Kind)
	require.Contains(t, outages[0].Remedy, "topics accept-loss")
	require.EqualValues(t, 1, b.store.logs.Damaged())
	require.Len(t, b.store.DamagedPartitions(), 1)
	require.Zero(t, b.store.logs.Refused())

	want := backend.Loss{From: 2, To: 6, Unreadable: true, Note: "the other compacted records were not checked"}
	pending, err := b.store.PendingLoss(t.Context(), p)
	require.NoError(t, err)
	require.Equal(t, want, b.withoutRepairAdvice(pending))
	accepted, err := b.store.AcceptLoss(t.Context(), p, "test")
	require.NoError(t, err)
	require.Equal(t, want, accepted)
	require.Empty(t, b.store.Outages())
	require.Zero(t, b.store.logs.Damaged())
	require.Regexp(t, `^a@0 b@1 g@6 h@7 hot@`, b.keys(p))
}

func TestRepairedPageIsForgottenWithoutAConsumer(t *testing.T) {
	t.Parallel()
	b, p, repair := damageBase(t)
	require.NotEmpty(t, b.store.Outages())
	repair()
	require.Eventually(t, func() bool { return len(b.store.Outages()) == 0 }, time.Minute, 10*time.Millisecond)
	accepted, err := b.store.AcceptLoss(t.Context(), p, "test")
	require.NoError(t, err)
	require.Zero(t, accepted)
}
