package partition

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/faketest"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func woken(t testing.TB, ch <-chan struct{}) {
	t.Helper()
	select {
	case <-ch:
	case <-time.After(soon):
		t.Fatal("not woken")
	}
}

func (f *readerFakes) ids(n int32) (all []backend.Partition) {
	for i := range n {
		all = append(all, f.id(i))
	}
	return all
}

func TestAppendsWakeAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newReaderFakes(t, 2, soleReader)
		f.bounds(0)
		f.part(1)
		f.records.polls()
		grown, stop := f.Watch(f.ids(2))
		f.produce(1, recordtest.Values("a"), 1)
		woken(t, grown)
		f.produce(1, recordtest.Values("a"), 1)
		f.produce(1, recordtest.Values("a"), 1)
		woken(t, grown)
		require.Empty(t, grown, "one value stands for all")
		stop()
		stop()
		f.produce(1, recordtest.Values("a"), 1)
		require.Empty(t, grown)
		require.Empty(t, f.records.polls())
		require.Zero(t, f.part(1).bounds.Watchers.Len())
	})
}

// detailed describes topics with their partitions' ends.
type detailed struct {
	*faketest.Server
	records *fakeRecords
}

func (d *detailed) Topic(_ context.Context, at driver.Topic) (driver.TopicDetails, error) {
	return driver.TopicDetails{Partitions: d.records.describe(5)}, nil
}

// Who watches a topic that goes is told.
func TestWatchersOfATopicThatGoes(t *testing.T) {
	t.Parallel()
	f := newReaderFakes(t, 1)
	f.produce(0, recordtest.Values("a"), 1)
	grown, stop := f.Watch(f.ids(1))
	defer stop()
	require.NoError(t, f.DeleteTopic(t.Context(), f.topic.ID))
	woken(t, grown)
	_, err := f.Bounds(t.Context(), f.id(0))
	require.ErrorIs(t, err, backend.ErrUnknownTopic)
}

// Many watchers that come and go while records come.
func TestWatchersComeAndGo(t *testing.T) {
	t.Parallel()
	f := newReaderFakes(t, 3)
	for i := range int32(3) {
		f.bounds(i)
	}
	var work sync.WaitGroup
	for range 8 {
		work.Go(func() {
			for range 30 {
				_, stop := f.Watch(f.ids(3))
				stop()
			}
		})
	}
	work.Go(func() {
		for range 50 {
			f.part(1).bounds.Watchers.Wake()
		}
	})
	work.Wait()
	for i := range int32(3) {
		require.Zero(t, f.part(i).bounds.Watchers.Len())
	}
}
