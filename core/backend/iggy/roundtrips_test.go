package iggy

import (
	"context"
	"errors"
	"math"
	"sync"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/faketest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// roundTrips measures the longest chain of sends and polls in which each began after the
// previous one had ended.
type roundTrips struct {
	driver.Driver
	mu    sync.Mutex
	chain int
}

// begin returns the function that ends a request.
func (d *roundTrips) begin() (end func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	position := d.chain + 1
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.chain = max(d.chain, position)
	}
}

func (d *roundTrips) length() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.chain
}

// of returns the round trips of an operation. It takes the least of several tries, because first
// uses, expired bounds and background work add requests to some.
func (d *roundTrips) of(prepare, operation func()) int {
	least := math.MaxInt
	for range 12 {
		prepare()
		before := d.length()
		operation()
		least = min(least, d.length()-before)
	}
	return least
}

func (d *roundTrips) Send(ctx context.Context, t driver.Topic, partition uint32, runs ...*driver.Run) (driver.Receipt, error) {
	defer d.begin()()
	return d.Driver.Send(ctx, t, partition, runs...)
}

func (d *roundTrips) Poll(ctx context.Context, t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	defer d.begin()()
	return d.Driver.Poll(ctx, t, partition, from, count)
}

func (d *roundTrips) Capabilities() driver.Capabilities {
	caps := d.Driver.Capabilities()
	if caps.TornWrites != nil {
		caps.TornWrites = countedSends{caps.TornWrites, d}
	}
	return caps
}

type countedSends struct {
	driver.TornWrites
	trips *roundTrips
}

func (c countedSends) SendOn(ctx context.Context, connection uint64, t driver.Topic, partition uint32, runs ...*driver.Run) (uint64, error) {
	defer c.trips.begin()()
	return c.TornWrites.SendOn(ctx, connection, t, partition, runs...)
}

func TestRoundTrips(t *testing.T) {
	t.Parallel()
	iggytest.EachOf(t, []iggytest.Version{iggytest.V08, iggytest.V09, iggytest.V010}, func(t *testing.T, start iggytest.Start) {
		ctx, trips := t.Context(), &roundTrips{}
		configs, err := topicconfig.NewCatalog(nil)
		require.NoError(t, err)
		s := New(configFor(start(t, iggytest.NoFsync())), configs, Options{
			skipChecks: true, skipCleanup: true, commitTimeout: soon, journalPatience: soon,
			dial: func(ctx context.Context, cfg Config, opts Options) (_ driver.Driver, err error) {
				trips.Driver, err = dial(ctx, cfg, opts)
				return trips, err
			},
		})
		require.NoError(t, s.Start(ctx))
		defer func() { require.NoError(t, s.Close()) }()
		topic, err := s.CreateTopic(ctx, backend.NewTopic{Name: "t", Partitions: 2})
		require.NoError(t, err)
		plain, transactional := backend.Partition{Topic: topic.ID}, backend.Partition{Topic: topic.ID, Index: 1}

		var next, sequence int32
		nothing := func() {}
		produce := func() {
			require.NoError(t, s.Append(ctx, []backend.Append{{Partition: plain, Batch: faketest.By(1, next, "a").Batch(t)}})[0].Err)
			next++
		}
		fetch := func() {
			batches, _, err := s.Read(ctx, backend.Read{Partition: plain, Offset: int64(next - 1), MaxBytes: 1 << 20})
			require.NoError(t, err)
			require.NotEmpty(t, batches)
		}
		commit := func() {
			next++
			require.NoError(t, s.CommitOffsets(ctx, "g", []backend.Commit{{Partition: plain, CommittedOffset: backend.CommittedOffset{Offset: int64(next)}}}))
		}
		transaction := func() {
			guard, err := s.GuardAppend(ctx, backend.TransactionalWrite{Partition: transactional, ProducerID: 2, BaseSequence: sequence})
			require.NoError(t, err)
			batch := recordtest.Values("a").From(2, 0, sequence).Transactional()
			require.NoError(t, s.Append(ctx, []backend.Append{{Partition: transactional, Batch: batch.Batch(t), Guard: guard}})[0].Err)
			require.NoError(t, errors.Join(s.WriteMarkers(ctx, []backend.Marker{{Partition: transactional, ProducerID: 2, Commit: true}})...))
			sequence++
		}

		send := 1
		if trips.Capabilities().TornWrites != nil {
			send = 2 // Iggy 0.8 returns no offset, so a poll follows
		}
		require.Equal(t, send, trips.of(nothing, produce), "produce")
		require.Zero(t, trips.of(produce, fetch), "tail fetch")
		require.Equal(t, 2*send, trips.of(nothing, transaction), "a transaction's batch and marker")
		require.Equal(t, send, trips.of(nothing, commit), "offset commit")
	})
}
