package partition

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
)

// eachFormat runs a test in virtual time, in both formats, on a server like Iggy 0.9.
func eachFormat(t *testing.T, test func(t *testing.T, f *txnFakes), prepare ...func(*fakes)) {
	for name, choose := range map[string]func(*fakes){"record": func(f *fakes) { f.configs = f.configs[2:] }, "batch": func(*fakes) {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, newBatchFakes(t, append(prepare[:len(prepare):len(prepare)], choose)...)) })
		})
	}
}

// loseLast removes the last n messages.
func (f *txnFakes) loseLast(n int64) {
	f.idle(0)
	f.records.change(0, func(l *fakeLog) { l.last -= n })
}

func (f *txnFakes) acceptLoss() backend.Loss {
	f.Helper()
	loss, err := f.AcceptLoss(f.Context(), f.id(0), "operator")
	require.NoError(f, err)
	require.False(f, loss.Empty())
	return loss
}

// requireCommitted checks what read_committed consumers get now, and after each kind of restart.
func (f *txnFakes) requireCommitted(want ...string) {
	f.Helper()
	for _, restart := range []func(){func() {}, f.kill, f.again} {
		restart()
		require.Equal(f, want, f.committed())
	}
}

func TestLostMarkerKeepsItsOutcome(t *testing.T) {
	t.Parallel()
	for _, commit := range []bool{false, true} {
		for _, killed := range []string{"never", "before the loss", "after the loss"} {
			t.Run(fmt.Sprintf("commit %v, killed %s", commit, killed), func(t *testing.T) {
				eachFormat(t, func(t *testing.T, f *txnFakes) {
					f.transact(7, 0, "first")
					f.mark(7, commit)
					if f.checkpoint(); killed == "before the loss" {
						f.kill()
					}
					f.loseLast(1)
					if f.acceptLoss(); killed == "after the loss" {
						f.kill()
					}
					require.EqualValues(t, 1, f.stable().LastStable, "nothing is left open")
					f.transact(7, 1, "second")
					f.mark(7, !commit)
					want := map[bool]string{true: "first", false: "second"}[commit]
					f.requireCommitted(want)

					// Another loss makes the index read the whole log again.
					f.transact(8, 0, "lost")
					f.loseLast(1)
					f.acceptLoss()
					f.requireCommitted(want)
				})
			})
		}
	}
}

// The partition gets another leader while it is refused.
func TestOutcomeIsSavedAfterItsLossIsNoticed(t *testing.T) {
	eachFormat(t, func(t *testing.T, f *txnFakes) {
		f.transact(7, 0, "committed")
		f.mark(7, true)
		f.loseLast(1)
		require.NotZero(t, f.pendingLoss())
		f.again()
		f.acceptLoss()
		f.requireCommitted("committed")
	})
}

// No periodic checkpoint has the marker when the gateway is killed, and the coordinator keeps running.
func TestAcknowledgedAbortOutlastsItsLeaderAndItsMarker(t *testing.T) {
	eachFormat(t, func(t *testing.T, f *txnFakes) {
		f.coordinatedElsewhere = true
		f.transact(7, 0, "aborted")
		f.checkpoint()
		f.mark(7, false)
		f.kill()
		f.loseLast(1)
		f.acceptLoss()
		f.transact(7, 1, "committed")
		f.mark(7, true)
		f.requireCommitted("committed")
	})
}

func TestOngoingTransactionOutlastsALoss(t *testing.T) {
	eachFormat(t, func(t *testing.T, f *txnFakes) {
		f.transact(7, 0, "before")
		require.NoError(t, f.append(0, by(1, 0, "lost")).Err)
		f.loseLast(1)
		f.acceptLoss()
		require.Zero(t, f.stable().LastStable)
		f.transact(7, 1, "after")
		f.mark(7, true)
		f.requireCommitted("before", "after")
	})
}

// The gateway is killed before a checkpoint has the marker, which the server then loses.
func TestTransactionInDoubt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		marker backend.Marker
		want   []string
	}{
		"a commit that may be of a later transaction": {backend.Marker{Commit: true}, nil},
		"an abort":                      {backend.Marker{}, nil},
		"a commit with the next epoch":  {backend.Marker{Commit: true, ProducerEpoch: 1, EpochPerTransaction: true}, []string{"doubtful"}},
		"a commit with a further epoch": {backend.Marker{Commit: true, ProducerEpoch: 2, EpochPerTransaction: true}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			eachFormat(t, func(t *testing.T, f *txnFakes) {
				guard := func(w backend.TransactionalWrite) error {
					w.ProducerID = 7
					_, err := f.part(0).GuardAppend(t.Context(), w)
					return err
				}
				f.transact(7, 0, "doubtful")
				require.NoError(t, f.append(0, by(1, 0, "lost")).Err)
				f.checkpoint()
				f.mark(7, false)
				f.kill()
				f.loseLast(2)
				f.acceptLoss()
				for range 2 {
					require.Zero(t, f.stable().LastStable)
					require.ErrorIs(t, guard(backend.TransactionalWrite{}), backend.ErrInvalidProducerEpoch)
					require.ErrorIs(t, guard(backend.TransactionalWrite{ProducerEpoch: 1, EpochPerTransaction: true}), backend.ErrUnavailable)
					require.NoError(t, guard(backend.TransactionalWrite{EpochPerTransaction: true}), "it is the same transaction")
					f.again()
				}
				require.NotZero(t, f.Logged.FilterField(zap.String("outcome", "unknown")).FilterField(zap.Int64("producer_id", 7)).
					FilterField(zap.String("producer_id_string", "7")).Len())
				marker := c.marker // the formats run in parallel
				marker.Partition, marker.ProducerID = f.id(0), 7
				require.NoError(t, f.WriteMarkers(t.Context(), []backend.Marker{marker})[0])
				require.EqualValues(t, 2, f.stable().LastStable)
				f.requireCommitted(c.want...)
				require.ErrorIs(t, guard(backend.TransactionalWrite{}), backend.ErrInvalidProducerEpoch, "the producer is fenced")
			})
		})
	}
}

// storedLostMarkers is version 1 of the format. It must stay readable.
const storedLostMarkers = `[{"at":1,"outcomes":{"7":"aborted"},"covered":2}]`

func TestStoredLostMarkers(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		f.transact(7, 0, "aborted")
		f.mark(7, false)
		f.loseLast(1)
		f.acceptLoss()
		key := metastore.LostMarkersKey(f.id(0))
		value, _ := f.Journal.Get(key)
		require.Equal(t, storedLostMarkers, string(value))
		require.Error(t, metastore.CheckFormat(key, []byte("v2:"+storedLostMarkers)))
	})
}
