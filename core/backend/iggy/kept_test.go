package iggy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
)

// On 0.8, the restart of the server changes the topic's creation time.
func TestDoctorListsKeptStateUntilItsTopicIsServed(t *testing.T) {
	eachServer(t, func(t *testing.T, b *box) {
		topic, err := b.store.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 1})
		require.NoError(t, err)
		// Only the stream's number proves the identity then. Storing it is put off while connections open.
		require.Eventually(t, func() bool {
			for _, entry := range b.store.meta.Scan(metastore.KeyTopic) {
				if strings.Contains(string(entry), `"stream_ordinal"`) {
					return true
				}
			}
			_ = b.store.refreshTotals(t.Context()) // the next attempt follows
			return false
		}, soon, 10*time.Millisecond)
		b.close()
		native := iggytest.NewNative(b.server, nil)
		require.NoError(t, native.RenameStream("kafka", "other"))
		native.Close()
		b.server.Stop()
		b.server.Start()
		listed := func() bool {
			advice, err := Inspect(t.Context(), b.cfg, false, zap.NewNop())
			require.NoError(t, err)
			return slices.ContainsFunc(advice, func(a Advice) bool {
				return a.Serious && strings.Contains(fmt.Sprint(a.Fields), "kafka/t (kept:"+topic.ID.String()+")")
			})
		}
		require.True(t, listed())
		b.open()
		require.True(t, listed())
		b.close()

		b.cfg.Stream, b.cfg.AcceptChanges = "other", "iggy.stream"
		require.False(t, listed())
		b.open()
		served, err := b.store.Topic(t.Context(), "t")
		require.NoError(t, err)
		require.Equal(t, topic.ID, served.ID)
	})
}
