package iggy

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/journal"
	"github.com/iggykafka/gateway/internal/storage"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// A connection begins its next commit as soon as the last one is queued.
func TestQueuedCommitsKeepTheirOrder(t *testing.T) {
	b := newDefaultBox(t)
	p := b.create("t")
	require.True(t, backend.ConcurrencyOf(b.store).Commits)
	pipeline := func(group string, offsets ...int64) map[backend.Partition]backend.CommittedOffset {
		var committing sync.WaitGroup
		for _, offset := range offsets {
			queued, done := make(chan struct{}), make(chan struct{})
			ctx := backend.WithQueued(t.Context(), func() { close(queued) })
			commit := backend.Commit{Partition: p, CommittedOffset: backend.CommittedOffset{Offset: offset}}
			committing.Go(func() {
				defer close(done)
				assert.NoError(t, b.store.CommitOffsets(ctx, group, []backend.Commit{commit}))
			})
			select {
			case <-queued:
			case <-done:
			}
			require.True(t, tasks.Closed(queued), "the commit of %d has kept the connection waiting", offset)
		}
		committing.Wait()
		stored, err := b.store.FetchOffsets(t.Context(), group, nil)
		require.NoError(t, err)
		return stored
	}
	require.EqualValues(t, 4, pipeline("rewound", 1, 9, 7, 8, 4)[p].Offset)
	require.Empty(t, pipeline("deleted", 5, -1))
}

// A transaction's offsets were admitted without its completion, and must be stored even if both do not fit one write.
func TestAttachedEntryThatDoesNotFitIsLeftToTheCaller(t *testing.T) {
	b := newDefaultBox(t)
	p := b.create("t")
	entry := &storage.AttachedEntry{Kind: "kind", Name: "name", Value: make([]byte, journal.MaxCommit)}
	require.NoError(t, b.store.CommitOffsets(storage.WithAttachedEntry(t.Context(), entry), "g", []backend.Commit{{Partition: p}}))
	require.False(t, entry.Stored)
	stored, err := b.store.FetchOffsets(t.Context(), "g", nil)
	require.NoError(t, err)
	require.Contains(t, stored, p)
}
