package fastpath

import (
	"context"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var all = Paths{
	Concurrency: backend.Concurrency{Appends: true, Reads: 2, SharedSyncs: true, Commits: true},
	Ranges: func(context.Context, rangelog.Request) (rangelog.Batches, bool) {
		return rangelog.Batches{}, false
	},
	AttachedEntries: true,
}

// A fast path without a name would be missing from the log of what a plugin turns off.
func TestEveryFastPathHasAName(t *testing.T) {
	fields := 0
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Paths]()) {
		if !field.Anonymous {
			fields++
		}
	}
	require.Len(t, all.Names(), fields)
	require.Empty(t, Paths{}.Names())
}

type wrapper struct {
	backend.Logs
	Offer
}

// optedIn is a plugin's backend that embeds one of the gateway's, and allows overlapping commits.
type optedIn struct{ *wrapper }

func (optedIn) Concurrency(backend.Logs) backend.Concurrency {
	return backend.Concurrency{Commits: true}
}

func TestFastPathsAreNotInherited(t *testing.T) {
	w := new(wrapper)
	w.Offer = NewOffer(w, all)
	require.Equal(t, all.Names(), Of(w).Names())
	require.Equal(t, all.Concurrency, backend.ConcurrencyOf(w))
	require.Zero(t, Of(struct{ *wrapper }{w}))
	require.Zero(t, Of(struct{ backend.Logs }{w}))
	require.Equal(t, []string{SharedCommitSyncs}, Of(optedIn{w}).Names())
}
