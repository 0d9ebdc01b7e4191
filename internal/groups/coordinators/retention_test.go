package coordinators

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"
	"go.uber.org/fx/fxtest"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/durable"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/storage/format"
)

func TestMain(m *testing.M) { iggytest.Main(m) }

// store has one committed offset, which is older than the retention of an hour.
type store struct {
	backend.Backend
	t *testing.T
}

func newStore(t *testing.T) store {
	s := store{embeddedtest.Open(t), t}
	topic, err := s.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 1})
	require.NoError(t, err)
	offset := backend.CommittedOffset{Offset: 5, CommitTime: time.Now().Add(-24 * time.Hour)}
	require.NoError(t, s.CommitOffsets(t.Context(), "g", []backend.Commit{{Partition: backend.Partition{Topic: topic.ID}, CommittedOffset: offset}}))
	return s
}

// keeps runs a coordinator for a time, and reports whether the offset is still there.
func (s store) keeps(module fx.Option, d time.Duration) bool {
	cfg := coordinator.DefaultConfig()
	cfg.OffsetsRetention, cfg.OffsetsCheckInterval = time.Hour, time.Minute
	app := fxtest.New(s.t, fx.NopLogger, fx.Supply(cfg, zap.NewNop()), fx.Provide(Ledger, func() backend.Backend { return s.Backend }), Module, module)
	app.RequireStart()
	time.Sleep(d)
	app.RequireStop()
	offsets, err := s.FetchOffsets(s.t.Context(), "g", nil)
	require.NoError(s.t, err)
	return len(offsets) == 1
}

func TestRetentionCountsFromTheSwitch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		require.True(t, s.keeps(memory.Module, 90*time.Minute))
		require.True(t, s.keeps(durable.Module, 50*time.Minute))
		require.False(t, s.keeps(durable.Module, 15*time.Minute), "a restart is no switch")
	})
}

func TestRetentionCountsFromTheLastSwitch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		require.True(t, s.keeps(durable.Module, 50*time.Minute))
		require.True(t, s.keeps(memory.Module, 50*time.Minute))
		require.True(t, s.keeps(durable.Module, 50*time.Minute))
		require.False(t, s.keeps(durable.Module, 15*time.Minute))
	})
}

// The entry is version 1 of the format, and must stay readable. The bubble's clock starts in 2000.
func TestStoredTimeOfTheSwitch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		require.NoError(t, s.ChangeEntries(t.Context(), format.KindOffsetsRetention, map[string][]byte{"start": []byte("946000000000")}))
		require.False(t, s.keeps(durable.Module, 90*time.Second))
	})
}

func TestLedgerKnowsTheRunOfTheSwitch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		load := func() coordinator.Handover {
			l := Ledger(s.Backend)
			_, known := l.(coordinator.Successor).Handover()
			require.False(t, known)
			require.NoError(t, l.EachGroup(t.Context(), func(string, []byte) error { return nil }))
			h, known := l.(coordinator.Successor).Handover()
			require.True(t, known)
			return h
		}
		first := load()
		require.True(t, first.ThisRun)
		time.Sleep(time.Second)
		second := load()
		require.False(t, second.ThisRun)
		require.True(t, first.Time.Equal(second.Time))

		s.keeps(memory.Module, time.Second)
		require.True(t, load().ThisRun)
	})
}
