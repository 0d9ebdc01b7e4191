package iggy

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

// pollCounter counts the messages that polls for more than one message return from a stream.
// Polls for one message check a log's bounds, and their number depends on timers.
type pollCounter struct {
	driver.Driver
	stream   string
	messages *atomic.Int64
}

func (c pollCounter) Poll(ctx context.Context, t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := c.Driver.Poll(ctx, t, partition, from, count)
	if t.Stream == c.stream && count > 1 {
		c.messages.Add(int64(len(polled.Messages)))
	}
	return polled, err
}

// countPolled counts the messages that the next stores poll from topics.
func (b *box) countPolled() *atomic.Int64 {
	messages := new(atomic.Int64)
	b.dial = func(ctx context.Context, cfg Config, opts Options) (driver.Driver, error) {
		d, err := dial(ctx, cfg, opts)
		if err != nil {
			return nil, err
		}
		return pollCounter{d, cfg.Stream, messages}, nil
	}
	return messages
}

func TestTakeoverReadsOnlyTheEndOfALog(t *testing.T) {
	t.Parallel()
	const batchSize, batches, mostPolled = 100, 30, 500
	values := slices.Repeat([]string{"v"}, batchSize)
	for name, c := range map[string]struct {
		configure func(*Config)
		takeOver  func(*box) backend.Backend
	}{
		"handover": {withStandby, (*box).reopen},
		"restart":  {func(*Config) {}, (*box).reopen},
		"kill":     {func(*Config) {}, (*box).killGateway},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
				b := newBox(t, start(t, iggytest.NoFsync()), c.configure)
				polled := b.countPolled()
				for topic, transactional := range map[string]bool{"idempotent": false, "transactional": true} {
					p := b.create(topic)
					send := func(batch recordtest.Batch) backend.Appended {
						if !transactional {
							return b.appendTo(p, batch, soon)
						}
						got := txntest.Append(t, b.store, p, batch)
						require.NoError(t, txntest.End(t, b.store, backend.Marker{Partition: p, ProducerID: batch.ProducerID, Commit: true}))
						return got
					}
					accept := func(batch recordtest.Batch) int64 {
						got := send(batch)
						require.NoError(t, got.Err, topic)
						require.False(t, got.Duplicate, topic)
						return got.BaseOffset
					}
					repeat := func(batch recordtest.Batch, offset int64) {
						require.Equal(t, backend.Appended{BaseOffset: offset, AppendTime: -1, Duplicate: true}, send(batch), topic)
					}
					idle, last := accept(by(1, 0, "idle")), int64(0)
					for i := range int32(batches) {
						last = accept(by(2, i*batchSize, values...))
					}
					b.store.logs.Checkpoint(t.Context())
					c.takeOver(b)

					polled.Store(0)
					repeat(by(2, (batches-1)*batchSize, values...), last)
					accept(by(2, batches*batchSize, "next"))
					id, err := b.store.NewProducerID(t.Context())
					require.NoError(t, err)
					accept(by(id, 0, "new producer"))
					require.Less(t, polled.Load(), int64(mostPolled), topic)

					repeat(by(1, 0, "idle"), idle)
					require.Greater(t, polled.Load(), int64(batches*batchSize), topic)
				}
			})
		})
	}
}
