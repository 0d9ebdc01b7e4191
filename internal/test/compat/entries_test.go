package compat_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/security/acls"
	"github.com/iggykafka/gateway/security/quotas"
	"github.com/iggykafka/gateway/security/securitytest"
	"github.com/iggykafka/gateway/security/users"
)

// A plugin's backend does not check entries, so the owner of each kind does.
func TestNewerEntriesInAnotherBackend(t *testing.T) {
	t.Parallel()
	for kind, load := range map[string]func(context.Context, backend.Entries) error{
		format.KindACL: func(ctx context.Context, e backend.Entries) error {
			list := acls.New(e, acls.Config{})
			defer list.Close()
			return list.Load(ctx)
		},
		format.KindQuota: func(ctx context.Context, e backend.Entries) error {
			q := quotas.New(e, quotas.DefaultConfig())
			defer q.Close()
			return q.Load(ctx)
		},
		format.KindSCRAM: func(ctx context.Context, e backend.Entries) error {
			store := users.New(users.DefaultConfig(), e, zap.NewNop())
			defer store.Stop()
			return store.Start(ctx)
		},
	} {
		entries, stored := &securitytest.Entries{}, map[string][]byte{"the name": []byte("v999:")}
		require.NoError(t, entries.ChangeEntries(t.Context(), kind, stored))
		err := load(t.Context(), entries)
		require.ErrorIs(t, err, format.ErrNewer, kind)
		require.ErrorContains(t, err, "the name", kind)
		after, err := entries.Entries(t.Context(), kind)
		require.NoError(t, err)
		require.Equal(t, stored, after, kind)
	}
}
