package compat_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/coordinators"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// Saved groups are loaded only from a store that has the entry format.GroupsSavedSince. Releases before 1.0.0-rc.9 wrote
// it at their first check for expired offsets at the earliest, and their fixtures were recorded before that check. To
// prove that those releases' groups can still be read, the tests supply the entry.

// savedGroupsVariable makes the gateway find the entry in a store that lacks it.
const savedGroupsVariable = "KAFKA_GATEWAY_TEST_SAVED_GROUPS"

func (p program) loadingSavedGroups() program { return p.withEnv(savedGroupsVariable + "=1") }

func assumeSavedGroups() fx.Option {
	if os.Getenv(savedGroupsVariable) == "" {
		return fx.Options()
	}
	return fx.Decorate(func(b backend.Backend) coordinator.Ledger { return coordinators.Ledger(withHandover{b}) })
}

type withHandover struct{ backend.Backend }

func (w withHandover) Unwrap() backend.Backend { return w.Backend }

func (w withHandover) Entries(ctx context.Context, kind string) (map[string][]byte, error) {
	stored, err := w.Backend.Entries(ctx, kind)
	if err == nil && kind == format.KindOffsetsRetention && len(stored) == 0 {
		stored = map[string][]byte{format.GroupsSavedSince: []byte("1")}
	}
	return stored, err
}

func TestStoreWithoutTheHandoverLosesMembersButNoOffsets(t *testing.T) {
	t.Parallel()
	for release, keepsMembers := range map[string]bool{"9732b88": false, "e1d83055": false, "1d88d230": true} {
		fixture := filepath.Join("testdata", release, "embedded-clean")
		storage := embeddedFlags(openEmbedded(t, fixture))
		s := current().serve(t, fixtureFlags(fixture, storage)...)
		described := call[*kmsg.DescribeGroupsResponse](connect(t, s.address()), &kmsg.DescribeGroupsRequest{Groups: []string{"static"}})
		require.Equal(t, keepsMembers, len(described.Groups[0].Members) > 0, release)
		s.stop(t)
		require.Equal(t, readFile(t, fixture, exportFile), current().run(t, append([]string{"offsets", "export"}, storage...)...), release)
	}
}
