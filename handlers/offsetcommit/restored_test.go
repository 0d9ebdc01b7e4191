package offsetcommit_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/handlers/offsetcommit"
	"github.com/iggykafka/gateway/internal/requests"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// restorable is a store that may come from a backup.
type restorable struct {
	*store
	restoreID []byte
}

func (s *restorable) Entries(_ context.Context, kind string) (map[string][]byte, error) {
	if kind != format.KindRestore || s.restoreID == nil {
		return nil, nil
	}
	return map[string][]byte{format.RestoreID: s.restoreID}, nil
}

func TestMemberFromBeforeARestoreCannotCommitAnonymously(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &restorable{store: newStore()}
		h := offsetcommit.New(memory.New(coordinator.DefaultConfig()), s, limits)
		commit := func(ctx context.Context, group, member string, generation int32) int16 {
			req := request(2, group, 0)
			req.MemberID, req.Generation = member, generation
			resp, err := h.Handle(ctx, handler.Call{}, req)
			require.NoError(t, err)
			return resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
		}
		unknown := kerr.UnknownMemberID.Code
		consumer := requests.WithConnection(t.Context(), 1)
		require.Equal(t, unknown, commit(consumer, "g", "m", 3))
		require.Zero(t, commit(consumer, "g", "", -1), "nothing was restored")

		s.restoreID = []byte("id")
		require.Equal(t, unknown, commit(consumer, "g", "", -1))
		require.Zero(t, commit(consumer, "other", "", -1))
		require.Zero(t, commit(requests.WithConnection(t.Context(), 2), "g", "", -1), "an operator resets the offsets")
		time.Sleep(30 * time.Second)
		require.Zero(t, commit(consumer, "g", "", -1))

		requests.MembershipOf(consumer).NoteSync()
		require.Equal(t, unknown, commit(consumer, "g", "m", 3))
		require.Zero(t, commit(consumer, "g", "", -1), "the consumer has read the restored log")
	})
}
