package partition

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/clock"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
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
		require.NotZero(t, f.Logged.FilterField(zap.String("principal", "User:admin")).Len())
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
	_, err = f.part(0).log.PollStartAndEnd(t.Context())
	require.ErrorIs(t, err, backend.ErrStorage)
}

func TestOutdatedFindingIsNotAccepted(t *testing.T) {
	t.Parallel()
	for name, outdate := range map[string]func(f *writerFakes, whole fakeLog){
		"the records are back": func(f *writerFakes, whole fakeLog) {
			f.records.change(0, func(l *fakeLog) { *l = whole })
			require.Zero(f, f.pendingLoss())
		},
		"more is lost": func(f *writerFakes, _ fakeLog) {
			f.cutTo(0)
			require.Equal(f, backend.Loss{To: 4}, f.pendingLoss())
		},
		"it is accepted": func(f *writerFakes, _ fakeLog) {
			_, err := f.Logs.AcceptLoss(f.Context(), f.id(0), "User:other")
			require.NoError(f, err)
			require.Equal(f, storedAt(2), f.append(0, recordtest.Values("C")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newWrittenLog(t)
			p := f.part(0)
			require.Zero(t, f.pendingLoss())
			var whole fakeLog
			f.records.change(0, func(l *fakeLog) { whole, l.last = *l, 1 })
			var refusal loss.Refusal
			require.ErrorAs(t, p.loss.PollBounds(t.Context()), &refusal)
			require.Equal(t, loss.Finding{Cause: loss.Truncated, Loss: backend.Loss{From: 2, To: 4}, Refused: true}, p.loss.KnownLoss())
			outdate(f, whole)
			end := p.bounds.HighestEnd()
			_, err := p.loss.Accept(t.Context(), refusal.Finding, "User:admin")
			require.True(t, recovery.IsFindingOutdated(err), err)
			require.Equal(t, end, p.bounds.HighestEnd())
		})
	}
}

// A send takes stored.ErrTruncatedMeanwhile to mean that the loss is accepted, and may then be acknowledged.
func TestSendIsRefusedWhileItsLossGrows(t *testing.T) {
	t.Parallel()
	f := newWrittenLog(t)
	p := f.part(0)
	require.Zero(t, f.pendingLoss())
	f.records.change(0, func(l *fakeLog) { l.last = 2 })
	require.ErrorIs(t, p.loss.PollBounds(t.Context()), backend.ErrStorage)
	before := p.bounds.BeginPoll()
	f.records.change(0, func(l *fakeLog) { l.last = 1 })
	require.ErrorIs(t, p.loss.PollBounds(t.Context()), backend.ErrStorage)
	var refusal loss.Refusal
	require.ErrorAs(t, p.loss.Examine(t.Context(), loss.ReusedPosition{BeforeRequest: before, First: 1, End: 2}), &refusal)
	require.Equal(t, backend.Loss{From: 1, To: 4}, refusal.Finding.Loss)
}

func TestHealedHoleIsNotAccepted(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		f.appendPairs(3)
		f.damagePairs(1)
		f.requireReadable(2, false)
		f.checkAllHoles(t.Context())
		found := f.part(0).loss.KnownLoss()
		require.Equal(t, backend.Loss{From: 2, To: 4, Unreadable: true}, found.Loss)
		f.heal()
		f.checkAllHoles(t.Context())
		_, err := f.part(0).loss.Accept(t.Context(), found, "User:admin")
		require.True(t, recovery.IsFindingOutdated(err), err)
		f.requireReadable(2, true)
	}, noCache)
}

// A log whose only message has expired looks the same as one that has lost it.
func TestOnlyMessageIsLostUnlessRetentionExplainsIt(t *testing.T) {
	for name, c := range map[string]struct {
		configs []string
		age     time.Duration
		want    error
	}{
		"no limits":    {[]string{"retention.ms", "-1"}, 2 * time.Hour, backend.ErrStorage},
		"young":        {[]string{"retention.ms", "3600000"}, time.Minute, backend.ErrStorage},
		"old":          {[]string{"retention.ms", "3600000"}, time.Hour, nil},
		"a size limit": {[]string{"retention.bytes", "1000"}, time.Minute, nil},
	} {
		t.Run(name, func(t *testing.T) {
			batchTest(t, func(t *testing.T, f *txnFakes) {
				require.Equal(t, storedAt(0), f.append(0, recordtest.Values("a")))
				_, err := f.part(0).log.PollStartAndEnd(t.Context())
				require.NoError(t, err)
				time.Sleep(c.age)
				f.records.change(0, func(l *fakeLog) { l.first = 1 })
				_, err = f.part(0).log.PollStartAndEnd(t.Context())
				require.ErrorIs(t, err, c.want)
			}, configured(c.configs...), func(f *fakes) {
				f.cfg.Clock = clock.New(time.Now, func(context.Context) (clock.Write, error) {
					return clock.Write{Sent: time.Now(), Appended: time.Now()}, nil
				})
			})
		})
	}
}
