package history

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// StartGrowth starts a client that adds a partition to a topic after each call of StartProducers.
// It writes a record to each partition, and keeps reading them in turn.
func (w *Workload) StartGrowth(t testing.TB) {
	t.Helper()
	g := &growth{topic: w.createTopic(t, w.input.name+"-growing", 1, nil), count: 1}
	g.wanted.Store(1)
	w.starters = append(w.starters, func() { g.wanted.Add(1) })
	w.Repeat("growth", g.act)
}

type growth struct {
	topic
	wanted atomic.Int32
	// count is the acknowledged number of partitions.
	count int32
	// records holds the acknowledged record of each partition.
	records []Position
	rounds  int
}

func (g *growth) act(ctx context.Context, client *kgo.Client) error {
	leaders, err := g.leaders(ctx, client)
	switch wanted, written := g.wanted.Load(), int32(len(g.records)); { // #nosec G115 -- a few partitions
	case err != nil:
		return err
	case len(leaders) > int(wanted):
		return anomalyf(Phantom, "the topic has %d partitions instead of %d", len(leaders), wanted)
	case len(leaders) < int(g.count): // A broker's metadata may lag for a moment.
		return fmt.Errorf("the topic has %d of %d partitions", len(leaders), g.count)
	case g.count < wanted:
		return g.grow(ctx, client, wanted)
	case written < g.count:
		offset, err := g.produce(ctx, client, written, nil, newBatch(fmt.Sprint(written)))
		if err == nil {
			g.records = append(g.records, Position{Partition: written, Offset: offset})
		}
		return err
	}
	g.rounds++
	at := g.records[g.rounds%len(g.records)]
	return g.expect(ctx, client, at, fmt.Sprint(at.Partition))
}

func (g *growth) grow(ctx context.Context, client *kgo.Client, count int32) error {
	request := kmsg.NewPtrCreatePartitionsRequest()
	request.TimeoutMillis, request.Topics = 2000, []kmsg.CreatePartitionsRequestTopic{{Topic: g.name, Count: count}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	// INVALID_PARTITIONS means that an earlier attempt has taken effect.
	if err := kerr.ErrorForCode(response.Topics[0].ErrorCode); err != nil && !errors.Is(err, kerr.InvalidPartitions) {
		return err
	}
	g.count = count
	return nil
}
