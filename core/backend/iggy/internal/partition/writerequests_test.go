package partition

import (
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// probesOfAWrite appends a record, and returns how often that has polled the first message.
func (f *txnFakes) probesOfAWrite(offset int64) (n int) {
	f.Helper()
	f.records.polls()
	require.Equal(f, storedAt(offset), f.append(0, recordtest.Values("a")))
	for _, poll := range f.records.polls() {
		if poll.from.Kind == iggcon.POLLING_FIRST {
			n++
		}
	}
	return n
}

func TestOnlyTheSecondWriteToAnEmptyLogNeedsAProbe(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		require.Equal(t, backend.Bounds{}, f.bounds(0))
		for offset, probes := range []int{0, 1, 0} { // only a probe shows the loss of the only message
			require.Equal(t, probes, f.probesOfAWrite(int64(offset)), offset)
		}
		f.again()
		f.bounds(0)
		require.Equal(t, 1, f.probesOfAWrite(3), "a log with records may have lost them")
	})
}

func TestWriteNoticesTheLossOfTheOnlyMessage(t *testing.T) {
	for name, idle := range map[string]time.Duration{"at once": 0, "later": time.Minute} {
		t.Run(name, func(t *testing.T) {
			batchTest(t, func(t *testing.T, f *txnFakes) {
				require.Equal(t, storedAt(0), f.append(0, recordtest.Values("lost")))
				f.records.change(0, func(l *fakeLog) { clear(l.messages); l.last = -1 })
				time.Sleep(idle)
				require.ErrorIs(t, f.append(0, recordtest.Values("next")).Err, backend.ErrStorage)
				f.records.change(0, func(l *fakeLog) { require.Empty(t, l.messages, "nothing is sent") })
			}, configured("retention.ms", "-1"))
		})
	}
}
