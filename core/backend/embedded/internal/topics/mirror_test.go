package topics_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics/topicstest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/storage/leaderepoch"
)

const source = "source"

func newMirror(s *store, name string) *partition.Log {
	return s.Create(name, topicconfig.MirrorSource+"="+source)
}

// importOne imports a record, and does not wait for its sync.
func importOne(t *testing.T, p *partition.Log) {
	status, _ := p.Status()
	b := recordtest.Values("x").Batch(t)
	b.SetBaseOffset(status.Next)
	imported, _ := p.Import(&backend.Import{Source: source, ExpectedEnd: status.Next, Batches: []record.Batch{b}})
	require.NoError(t, imported.Err)
}

func promote(s *store, p *partition.Log) error { return alter(s, p.Topic.ID, nil) }

func TestEpochOfAMirrorIsAboveThatOfItsSource(t *testing.T) {
	topicstest.Run(t, func(t *testing.T, s *store) {
		clock := leaderepoch.Next(0, time.Now())
		topic := newMirror(s, "a").Topic
		require.Equal(t, clock, topic.Epoch())
		require.True(t, s.Dir.Space.HoldsState(mirror.DefaultStateTopic), "a mirror shows that there is a replica")
		require.ErrorIs(t, s.Admin.RaiseEpoch(topic.ID, "other", clock), backend.ErrNotMirror)
		require.NoError(t, s.Admin.RaiseEpoch(topic.ID, source, clock))
		require.Equal(t, clock+1, topic.Epoch())
		require.Equal(t, clock+1, newMirror(s, "b").Topic.Epoch(), "the store's epoch never falls")

		time.Sleep(time.Minute)
		require.NoError(t, s.Admin.RaiseEpoch(topic.ID, source, clock))
		s.FailSyncs(volume.MetaDir, 0)
		require.ErrorIs(t, s.Admin.RaiseEpoch(topic.ID, source, clock+1), backend.ErrStorage)
		require.Equal(t, clock+1, topic.Epoch())
		require.Equal(t, clock+1, s.Admin.Identity.Epoch())
	})
}

func TestPromotionSyncsAllImportsAndBeginsAnEpoch(t *testing.T) {
	topicstest.Run(t, func(t *testing.T, s *store) {
		p := newMirror(s, "a")
		epoch := p.Topic.Epoch()
		importOne(t, p)
		s.Topics.Pin()
		promoted := make(chan error)
		go func() { promoted <- promote(s, p) }()
		s.Topics.AwaitChange()
		syncedEarly := syncedBelow(p)
		importOne(t, p)
		s.Topics.Unpin()
		require.NoError(t, <-promoted)
		require.EqualValues(t, 1, syncedEarly, "commits do not wait for most of the records")
		require.EqualValues(t, 2, syncedBelow(p))
		require.Equal(t, epoch+1, p.Topic.Epoch())
		require.Empty(t, p.Topic.MirrorSource())
		require.NoError(t, restart(s))
		require.Empty(t, s.Topics.Named("a").MirrorSource())
	})
}

func TestMirrorStaysIfItsPromotionIsNotDurable(t *testing.T) {
	for name, fail := range map[string]func(*store){
		"epoch":      func(s *store) { s.FailSyncs(volume.MetaDir, 0) },
		"topic":      func(s *store) { s.FailSyncs(volume.MetaDir, 1) },
		"last batch": func(s *store) { s.Disk.Fail(errorfs.OpFileSyncData, volume.TopicsDir, syscall.EIO) },
	} {
		topicstest.Run(t, func(t *testing.T, s *store) {
			p := newMirror(s, "a")
			s.Topics.Pin()
			promoted := make(chan error)
			go func() { promoted <- promote(s, p) }()
			s.Topics.AwaitChange()
			importOne(t, p)
			fail(s)
			s.Topics.Unpin()
			require.ErrorIs(t, <-promoted, syscall.EIO, name)
			require.Equal(t, source, p.Topic.MirrorSource(), name)
		})
	}
}
