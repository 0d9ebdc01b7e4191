package catalog

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/iggykafka/gateway/core/backend"
)

func TestFlushSettingsAreLogged(t *testing.T) {
	t.Parallel()
	f := newFakes(t)
	f.Create("ledger", 1, "flush.messages", "1")
	later := f.Create("later", 1)
	f.Create("plain", 1)
	require.NoError(t, f.AlterTopic(t.Context(), later.ID, func(map[string]string) (map[string]string, error) {
		return map[string]string{"flush.ms": "100"}, nil
	}))
	f.Restart()
	var named []string
	for _, line := range f.Logged.FilterMessageSnippet("flush.messages and flush.ms have no effect").All() {
		named = append(named, fmt.Sprint(line.ContextMap()["topics"]))
	}
	require.Len(t, named, 3)
	require.Equal(t, []string{"[ledger]", "[later]"}, named[:2])
	require.Contains(t, []string{"[ledger later]", "[later ledger]"}, named[2], "at the next start")
}

func TestRefusedTopic(t *testing.T) {
	t.Parallel()
	for _, refused := range []error{ierror.ErrCannotReadFile, ierror.ErrUnauthorized} {
		f := newFakes(t)
		f.Server.Set(func() { f.Server.Errs["CreateTopic"] = refused })
		_, err := f.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 1})
		require.ErrorIs(t, err, refused)
		require.Equal(t, 1, f.Logged.FilterField(zap.String("topic", "t")).FilterLevelExact(zapcore.ErrorLevel).Len())
	}
}

// A failed refresh is shared for a moment. It must not fail lookups after the outage.
func TestInvalidatedTopicRecoversAfterAnOutage(t *testing.T) {
	t.Parallel()
	for name, recovery := range map[string]func(*fakes){
		"at once on a new connection":    func(f *fakes) { f.Server.Restart() },
		"shortly on the same connection": func(*fakes) { time.Sleep(missAge) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFakes(t)
				p := backend.Partition{Topic: f.Create("t", 1).ID}
				time.Sleep(time.Minute)
				f.Server.Set(func() { f.Server.Err = backend.ErrUnavailable })
				before := f.Server.Count("Topics")
				f.Invalidate(p.Topic)
				for range 100 {
					require.ErrorIs(t, f.CheckPartition(t.Context(), p), backend.ErrUnavailable)
				}
				require.Equal(t, before+1, f.Server.Count("Topics"))

				f.Server.Set(func() { f.Server.Err = nil })
				recovery(f)
				require.NoError(t, f.CheckPartition(t.Context(), p))
			})
		})
	}
}
