package catalog

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap/zapcore"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// heldServer applies the changes of the topic "held", and returns from them only with a result from
// the test. It holds the deletion of any stream too. Whatever waits for them deadlocks the test.
type heldServer struct {
	driver.Driver
	results chan error
}

func (s heldServer) hold(t driver.Topic, err error) error {
	if err != nil || t.Name != "held" {
		return err
	}
	return <-s.results
}

func (s heldServer) CreateTopic(ctx context.Context, t driver.Topic, settings driver.TopicSettings) error {
	return s.hold(t, s.Driver.CreateTopic(ctx, t, settings))
}

func (s heldServer) AddPartitions(ctx context.Context, t driver.Topic, count uint32) error {
	return s.hold(t, s.Driver.AddPartitions(ctx, t, count))
}

func (s heldServer) DeleteTopic(ctx context.Context, t driver.Topic) error {
	return s.hold(t, s.Driver.DeleteTopic(ctx, t))
}

func (s heldServer) DeleteStream(context.Context, string) error { return <-s.results }

// holdChanges installs a heldServer, with the permits of a protocol.
func (f *fakes) holdChanges(protocol driver.Protocol) (results chan<- error) {
	server := heldServer{f.deps.Server, make(chan error)}
	f.deps.Server = server
	f.caps.BackgroundPartitions = protocol == driver.Protocol09
	f.permits = semaphore.NewWeighted(permitsFor(f.caps))
	return server.results
}

// blocked starts a change, and checks that it waits.
func (f *fakes) blocked(change func() error) <-chan error {
	f.Helper()
	result := make(chan error, 1)
	go func() { result <- change() }()
	synctest.Wait()
	require.Empty(f, result)
	time.Sleep(time.Second) // outdates the cache
	return result
}

func (f *fakes) createHeld() error {
	_, err := f.CreateTopic(f.Context(), backend.NewTopic{Name: "held", Partitions: 2, Overrides: map[string]string{"max.message.bytes": "5000"}})
	return err
}

// useAnotherTopic looks a missing topic up, and takes it through every change.
func (f *fakes) useAnotherTopic() {
	f.Helper()
	_, err := f.find("other")
	require.ErrorIs(f, err, backend.ErrUnknownTopic)
	other := f.Create("other", 1)
	require.NoError(f, f.GrowTopic(f.Context(), other.ID, 2))
	require.NoError(f, f.AlterTopic(f.Context(), other.ID, replaceOverrides(map[string]string{retentionMs: "1000"})))
	require.NoError(f, f.DeleteTopic(f.Context(), other.ID))
}

func TestCreationDelaysOnlyWhatConcernsItsTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakes(t)
		results := f.holdChanges(driver.Protocol09)
		first, retry := f.blocked(f.createHeld), f.blocked(f.createHeld)
		f.useAnotherTopic()
		defaults := f.blocked(func() error {
			return f.AlterTopicDefaults(t.Context(), func(d topicconfig.Defaults) (topicconfig.Defaults, error) { return d, nil })
		})
		_, err := f.find("held")
		require.ErrorIs(t, err, backend.ErrUnknownTopic, "Iggy lists it, but it is not ready")

		close(results)
		require.NoError(t, <-first)
		require.ErrorIs(t, <-retry, backend.ErrTopicExists)
		require.NoError(t, <-defaults)
		require.Equal(t, "5000", f.cache.byName("held").Info.Overrides["max.message.bytes"])
	})
}

func TestShortRequestsNeedNoPermit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakes(t)
		old, doomed := f.Create("old", 1), f.Create("doomed", 1)
		results := f.holdChanges(driver.Protocol08)
		creation := f.blocked(f.createHeld)
		deletion := f.blocked(func() error { return f.DeleteTopic(t.Context(), doomed.ID) })
		_, err := f.find("missing")
		require.ErrorIs(t, err, backend.ErrUnknownTopic)
		_, err = f.CreateTopic(t.Context(), backend.NewTopic{Name: "old", Partitions: 1})
		require.ErrorIs(t, err, backend.ErrTopicExists)
		require.NoError(t, f.AlterTopic(t.Context(), old.ID, replaceOverrides(map[string]string{retentionMs: "1000"})))
		close(results)
		require.NoError(t, <-creation)
		require.NoError(t, <-deletion)
	})
}

func TestAddedPartitionsAppearOnlyWhenTheyAreReady(t *testing.T) {
	for _, outcome := range []error{nil, backend.ErrOutcomeUnknown} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakes(t)
			before := f.Create("held", 1, retentionBytes, "2000000000")
			results := f.holdChanges(driver.Protocol09)
			grow := func() error { return f.GrowTopic(t.Context(), before.ID, 3) }
			first, retry := f.blocked(grow), f.blocked(grow)
			f.useAnotherTopic()
			require.Equal(t, before, f.cache.byName("held").Info)

			results <- outcome
			require.ErrorIs(t, <-first, outcome)
			require.ErrorIs(t, <-retry, backend.ErrPartitionCount, "it must not add them again")
			after := f.cache.byName("held").Info
			require.EqualValues(t, 3, after.Partitions)
			require.Equal(t, before.Overrides, after.Overrides)
		})
	}
}

func TestDeletionKeepsTheTopicThatTakesItsNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakes(t)
		held := f.Create("held", 1, retentionMs, "1000")
		results := f.holdChanges(driver.Protocol09)
		deletion := f.blocked(func() error { return f.DeleteTopic(t.Context(), held.ID) })
		f.useAnotherTopic()
		heir := f.Create("heir", 1, retentionMs, "2000")
		close(results)
		require.NoError(t, <-deletion)
		require.False(t, f.deps.Meta.HasTopic(held.ID))
		require.Equal(t, heir, f.cache.byName("heir").Info)
		require.Empty(t, messages(f.Logged, zapcore.WarnLevel))
	})
}

func TestDeletionOfBasesDelaysNoOtherTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakes(t)
		topic := f.Create("rewritten", 1, cleanupPolicy, "compact")
		require.NoError(t, f.deps.Meta.Commit(t.Context(), []journal.Change{metastore.SetOverrides(topic.ID, topicconfig.WithRewrite(topic.Overrides))}))
		f.Restart()
		results := f.holdChanges(driver.Protocol09)
		deletion := f.blocked(func() error { return f.DeleteTopic(t.Context(), topic.ID) })
		f.useAnotherTopic()
		require.True(t, f.deps.Meta.HasTopic(topic.ID), "after a crash, the next start has to find the bases")
		close(results)
		require.NoError(t, <-deletion)
		require.False(t, f.deps.Meta.HasTopic(topic.ID))
	})
}
