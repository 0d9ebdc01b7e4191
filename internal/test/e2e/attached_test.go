package e2e

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/storage/fastpath"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/internal/transactions/host"
	"github.com/iggykafka/gateway/internal/transactions/txnstore"
)

// savesSeen is a wrapper that records the transactional IDs whose states pass through its ChangeEntries.
type savesSeen struct {
	backend.Backend
	ids []string
}

func (s *savesSeen) Unwrap() backend.Backend { return s.Backend }

func (s *savesSeen) ChangeEntries(ctx context.Context, kind string, changes map[string][]byte) error {
	for id := range changes {
		s.ids = append(s.ids, id)
	}
	return s.Backend.ChangeEntries(ctx, kind, changes)
}

// optedIn is a savesSeen that lets attached entries pass, as the gateway's own wrappers do.
type optedIn struct{ *savesSeen }

func (w optedIn) FastPaths(backend.Logs) fastpath.Paths { return fastpath.Of(w.Backend) }

func (optedIn) Concurrency(backend.Logs) backend.Concurrency { return backend.Concurrency{} }

func TestCompletionIsSavedWithTheOffsets(t *testing.T) {
	t.Parallel()
	for name, option := range map[string]fx.Option{
		"embedded": fx.Options(),
		"iggy":     gatewaytest.Iggy(iggytest.StandIn(t).Address(), "kafka"),
	} {
		t.Run(name, func(t *testing.T) {
			var b backend.Backend
			gatewaytest.Start(t, option, fx.Populate(&b))
			topic, err := b.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 1})
			require.NoError(t, err)
			p := transaction.Partition{Topic: topic.ID}
			seen := &savesSeen{Backend: b}
			complete := func(through backend.Backend, id string, offsets ...transaction.Offset) (separately bool) {
				store, _ := txnstore.NewStore(through)
				var commits []host.CommittedOffset
				for _, o := range offsets {
					commits = append(commits, host.CommittedOffset{Offset: o})
				}
				require.NoError(t, store.CommitAndSave(t.Context(), id, commits, id, []byte("state")))
				states, err := b.Entries(t.Context(), format.KindTransaction)
				require.NoError(t, err)
				require.Equal(t, "state", string(states[id]))
				stored, err := store.FetchOffsets(t.Context(), id, []transaction.Partition{p})
				require.NoError(t, err)
				require.Len(t, stored, len(offsets))
				return slices.Contains(seen.ids, id)
			}
			offset := transaction.Offset{Partition: p, Offset: 7}
			require.False(t, complete(optedIn{seen}, "own wrappers", offset))
			require.True(t, complete(seen, "a plugin's wrapper", offset))
			require.True(t, complete(optedIn{seen}, "all offsets are superseded"))
		})
	}
}
