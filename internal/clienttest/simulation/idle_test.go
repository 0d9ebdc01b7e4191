//go:build synctests

package simulation

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

const (
	idleTopic = "idle"
	// A new leader looks for producers in the last 32 MiB of a log.
	fillBatches, fillRecords, fillSize = 48, 100, 10_000
)

// idleProducer is idempotent, and sends two records. It offers the first to every gateway, as a
// client with stale metadata would. Others then write so much that no new leader knows the
// producer, and it sends the second once the partition has moved.
type idleProducer struct {
	deployment *sim.Deployment
	id         int64
	leader     *sim.Gateway // of the first record
	done       bool
}

func startIdleProducer(t *testing.T, d *sim.Deployment) *idleProducer {
	client := d.Client()
	defer client.Close()
	_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, -1, nil, idleTopic)
	require.NoError(t, err)
	p := &idleProducer{deployment: d}
	p.id, _, err = client.ProducerID(t.Context())
	require.NoError(t, err)
	p.leader = p.deliver(t, 0)
	fill := recordtest.Values(slices.Repeat([]string{strings.Repeat("x", fillSize)}, fillRecords)...).At(time.Now().UnixMilli()).Bytes()
	for range fillBatches {
		require.NoError(t, p.produce(t.Context(), p.leader, fill))
	}
	return p
}

// resume offers the second record to the gateways that refused the first.
func (p *idleProducer) resume(t *testing.T) {
	for _, g := range p.deployment.Running() {
		// Until the partition has moved, the producer stays idle.
		if !p.done && g != p.leader && p.produce(t.Context(), g, recordtest.Values("other").At(time.Now().UnixMilli()).Bytes()) == nil {
			p.offer(t, g, 1) // it has to wait once, because the refused batch might be in flight
			p.done = p.offer(t, g, 1)
		}
	}
}

// finish requires that the second record is stored.
func (p *idleProducer) finish(t *testing.T) { p.deliver(t, 1) }

// deliver offers a record to all gateways until one stores it.
func (p *idleProducer) deliver(t *testing.T, sequence int32) (leader *sim.Gateway) {
	p.deployment.Await("the idle producer's record", func() bool {
		for _, g := range p.deployment.Running() {
			if p.offer(t, g, sequence) {
				leader = g
			}
		}
		return leader != nil
	})
	return leader
}

// offer fails the test at a fatal error.
func (p *idleProducer) offer(t *testing.T, g *sim.Gateway, sequence int32) (stored bool) {
	err := p.produce(t.Context(), g, recordtest.Values("idle").At(time.Now().UnixMilli()).From(p.id, 0, sequence).Bytes())
	require.True(t, err == nil || kerr.IsRetriable(err), "the idle producer, at %v: %v", g, err)
	return err == nil
}

func (p *idleProducer) produce(ctx context.Context, g *sim.Gateway, batch []byte) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	response, err := g.Call(ctx, &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: idleTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}})
	if err != nil {
		return kerr.NetworkException
	}
	return kerr.ErrorForCode(response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}
