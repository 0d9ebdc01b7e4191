package iggy

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// eachCorruptible runs a test with a store that has no cache, on the given versions of Iggy.
func eachCorruptible(t *testing.T, test func(t *testing.T, b *box, server iggytest.CorruptibleServer), versions ...iggytest.Version) {
	t.Parallel()
	iggytest.EachOf(t, versions, func(t *testing.T, start iggytest.Start) {
		server := start(t, iggytest.NoFsync())
		token := iggytest.Token(t, server)
		test(t, newBox(t, server, func(c *Config) { c.CacheBytes, c.Token = 0, token }), server.(iggytest.CorruptibleServer))
	})
}

// crashServer stops the gateway, kills the server, and starts both again.
func (b *box) crashServer() {
	b.close()
	b.server.Kill()
	b.server.Start()
	b.open()
}

func TestReadersWaitForAFailedRead(t *testing.T) {
	eachCorruptible(t, func(t *testing.T, b *box, server iggytest.CorruptibleServer) {
		p := backend.Partition{Topic: b.makeTopic(1).ID}
		values := []string{"first value", "middle value", "last value"}
		for i, value := range values {
			b.insistOn(p, by(1, int32(i), value))
		}
		for offset, value := range values {
			b.reopen()
			repair := server.Corrupt(value)
			got, _, err := b.read(p, int64(offset), 1<<20)
			require.ErrorIs(t, err, driver.ErrFailedRead, value)
			require.ErrorIs(t, err, backend.ErrUnavailable)
			require.ErrorIs(t, err, backend.ErrUnreadable)
			require.Empty(t, got)
			_, err = b.store.FindMaxTime(t.Context(), p)
			require.ErrorIs(t, err, backend.ErrUnavailable)
			require.GreaterOrEqual(t, b.store.failedReads.Count(), int64(2))
			if offset > 0 {
				got, _, err = b.read(p, 0, 1<<20)
				require.NoError(t, err)
				records := backendtest.Records(t, got)
				require.Len(t, records, offset, "the records before the fault are served")
			}
			repair()
			require.Equal(t, values, b.readValues(p))
			require.Zero(t, b.store.logs.Skipped())
		}
	}, iggytest.V09, iggytest.V010)
}

func TestStartWaitsForAFailedReadOfTheJournal(t *testing.T) {
	eachCorruptible(t, func(t *testing.T, b *box, server iggytest.CorruptibleServer) {
		p := backend.Partition{Topic: b.makeTopic(1).ID}
		commit := func(s *Store, offset int64, metadata string) {
			require.NoError(t, s.CommitOffsets(t.Context(), "g", []backend.Commit{{Partition: p, CommittedOffset: backend.CommittedOffset{Offset: offset, Metadata: metadata}}}))
		}
		requireCommitted := func(want int64) {
			got, err := b.store.FetchOffsets(t.Context(), "g", []backend.Partition{p})
			require.NoError(t, err)
			require.Equal(t, want, got[p].Offset)
		}
		commit(b.store, 1, "")
		commit(b.store, 2, "unreadable commit")
		b.close()
		repair := server.Corrupt("unreadable commit")

		core, logged := observer.New(zap.ErrorLevel)
		configs, err := topicconfig.NewCatalog(nil)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), soon)
		defer cancel()
		s, started := New(b.cfg, configs, Options{Log: zap.New(core), skipCleanup: true, commitTimeout: soon, journalPatience: soon}), make(chan error, 1)
		go func() { started <- s.Start(ctx) }()
		require.Eventually(t, func() bool { return s.failedReads.Count() >= 3 }, soon, time.Millisecond)
		require.Empty(t, started)
		require.Equal(t, 1, logged.FilterField(zap.String("topic", "state-1")).Len(), "one line for all tries")
		repair()
		require.NoError(t, <-started)
		b.store = s
		requireCommitted(2)
		commit(s, 3, "")
		b.reopen()
		requireCommitted(3)
	}, iggytest.V09, iggytest.V010)
}

func TestOffsetGapsOfIggy09(t *testing.T) {
	eachCorruptible(t, func(t *testing.T, b *box, server iggytest.CorruptibleServer) {
		p := backend.Partition{Topic: b.makeTopic(1).ID}
		b.insistOn(p, by(1, 0, "first value"))
		b.insistOn(p, by(1, 1, "before the gap"))
		b.crashServer()
		require.Equal(t, []string{"first value", "before the gap"}, b.readValues(p))
		offset := b.insistOn(p, by(1, 2, "after the gap"))
		require.Greater(t, offset, int64(60_000))
		b.crashServer()
		require.Equal(t, offset, b.insistOn(p, by(1, 2, "after the gap")), "a duplicate")

		// The message that would prove the gap is unreadable.
		b.reopen()
		repair := server.Corrupt("after the gap")
		_, _, err := b.read(p, 2, 1<<20)
		require.ErrorIs(t, err, driver.ErrFailedRead)
		repair()
		// An unreadable message does not become a part of the gap after it. After a restart,
		// the real server reads a segment from its start, and does not get past that message.
		repair = server.Corrupt("before the gap")
		if got, _, err := b.read(p, 2, 1<<20); !errors.Is(err, driver.ErrFailedRead) {
			require.NoError(t, err)
			require.Len(t, backendtest.Records(t, got), 1)
		}
		repair()
		require.Equal(t, []string{"first value", "before the gap", "after the gap"}, b.readValues(p))
		require.Zero(t, b.store.logs.Skipped())
	}, iggytest.V09)
}

// durabilities returns the durability of each topic of a stream.
func (b *box) durabilities(stream string) map[string]driver.Durability {
	b.Helper()
	topics, err := b.store.server.Topics(b.Context(), stream)
	require.NoError(b, err)
	all := map[string]driver.Durability{}
	for _, topic := range topics {
		all[topic.Name] = topic.Durability
	}
	return all
}

func TestJournalFollowsTheDurability(t *testing.T) {
	eachCorruptible(t, func(t *testing.T, b *box, _ iggytest.CorruptibleServer) {
		id := b.create("written").Topic
		b.cfg.Durability = durabilityFsync
		b.reopen()
		b.create("synced")
		require.Equal(t, map[string]driver.Durability{"written": driver.DurabilityWritten, "synced": driver.DurabilitySynced}, b.durabilities("kafka"))
		require.Equal(t, driver.DurabilitySynced, b.durabilities(b.cfg.InternalStream)["state-2"])
		b.crashServer()
		_, err := b.store.TopicByID(t.Context(), id)
		require.NoError(t, err)
	}, iggytest.V09)
}

func TestClusterOfIggy09Persists(t *testing.T) {
	t.Parallel()
	c := iggytest.FakeClusterAt(t, iggytest.V09)
	// Without the cluster's nodes in front, topics get the options that release 0.2.0 gave them.
	earlier := newBox(t, c.Storage)
	earlier.create("earlier")
	earlier.close()

	b := newBox(t, seeds{address: c.Address()})
	p := backend.Partition{Topic: b.makeTopic(1).ID}
	require.Equal(t, map[string]driver.Durability{"earlier": driver.DurabilityBuffered, "t": driver.DurabilitySynced}, b.durabilities("kafka"))
	require.Equal(t, driver.DurabilitySynced, b.durabilities(b.cfg.InternalStream)["state-2"])
	advice, err := Inspect(t.Context(), b.cfg, false, nil)
	require.NoError(t, err)
	var fields []zap.Field
	for _, a := range advice {
		fields = append(fields, a.Fields...)
	}
	require.Contains(t, fields, zap.Strings("topics", []string{"kafka/earlier"}))

	b.insistOn(p, by(1, 0, "a"))
	b.close()
	c.Storage.Kill()
	c.Storage.Start()
	b.open()
	require.Equal(t, []string{"a"}, b.readValues(p))
}
