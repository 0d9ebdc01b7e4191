package act

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestStoredTimeAheadOfTheClockIsOverwritten(t *testing.T) {
	r := recorder{env: &environment{Options: Options{Interval: time.Second}}}
	now := time.Now()
	storedAt := func(at time.Time) *observe.Topic {
		return &observe.Topic{Stored: &state.Topic{RecordsAsOfMs: at.UnixMilli(), CommitStatus: state.CommitStatus{AsOfMs: at.UnixMilli()}}}
	}
	wrong, right := storedAt(now.Add(8*time.Hour)), storedAt(now)
	for wantMs, asOf := range map[int64]time.Time{now.UnixMilli(): now, 0: {}} {
		verdict := &assess.Topic{RecordsAsOf: asOf}
		require.Equal(t, []state.Entry{&state.RecordsAsOf{UnixMs: wantMs}}, r.recordsAsOfEntries(wrong, verdict))
		require.Equal(t, []state.Entry{&state.CommitStatus{AsOfMs: wantMs}}, r.commitStatusEntries(wrong, asOf, nil))
		require.Empty(t, r.recordsAsOfEntries(right, verdict))
		require.Empty(t, r.commitStatusEntries(right, asOf, nil))
	}
}
