package topics_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics/topicstest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/storage/leaderepoch"
)

func TestClusterIDIsChosenOnce(t *testing.T) {
	for _, proposed := range []string{"", "proposed"} {
		topicstest.Run(t, func(t *testing.T, s *store) {
			var first topics.Identity
			first.Propose(proposed)
			require.NoError(t, first.LoadCluster(s.Meta))
			require.NotEmpty(t, first.Cluster())
			require.Contains(t, first.Cluster(), proposed)

			var next topics.Identity
			s.RequireReadErrors(func() error {
				next.Propose("other")
				return next.LoadCluster(s.Meta)
			})
			require.Equal(t, first.Cluster(), next.Cluster())
		})
	}
}

func TestNewClusterIDMustReachTheDisk(t *testing.T) {
	topicstest.Run(t, func(t *testing.T, s *store) {
		s.Meta.SetRecovering(true)
		s.FailSyncs(volume.MetaDir, 0)
		require.ErrorIs(t, s.Admin.Identity.LoadCluster(s.Meta), syscall.EIO)
	})
	topicstest.Run(t, func(t *testing.T, s *store) {
		s.Meta.SetRecovering(true)
		s.Meta.Fail(kv.ErrDetached)
		require.NoError(t, s.Admin.Identity.LoadCluster(s.Meta), "unless nothing may")
	})
}

func TestEachStartRaisesTheEpoch(t *testing.T) {
	topicstest.Run(t, func(t *testing.T, s *store) {
		key := schema.PlainKey(schema.KeyEpoch)
		clock := leaderepoch.Next(0, time.Now())
		begin := func() error { return s.Admin.Identity.BeginEpoch(s.Meta, s.Topics.All(), time.Now) }
		requireBegins := func(want int32, why string) {
			t.Helper()
			require.NoError(t, begin())
			require.Equal(t, want, s.Admin.Identity.Epoch(), why)
		}
		requireBegins(0, "a new store")
		p := s.Create("a")
		require.Zero(t, p.Topic.Epoch())
		requireBegins(clock, "it has a topic")
		require.Equal(t, clock, p.Topic.Epoch())
		require.Equal(t, clock, s.Create("b").Topic.Epoch())

		s.Forget()
		requireBegins(clock+1, "it has had topics")
		s.Set(key, nil)
		requireBegins(clock+2, "the last epoch was not stored")

		s.RequireReadErrors(begin)
		s.Set(key, []byte{1})
		require.ErrorIs(t, begin(), schema.ErrBadValue)
		s.Set(key, nil)
		s.FailSyncs(volume.MetaDir, 0)
		require.ErrorIs(t, begin(), backend.ErrStorage)
	})
}
