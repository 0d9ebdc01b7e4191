//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

const (
	probeTopic = "probe"
	// probePartitions gives every gateway one.
	probePartitions = 6
	probeInterval   = 400 * time.Millisecond
)

// probe finds out when partitions accept writes. It sends each record to every gateway, so that
// it depends neither on metadata nor on a client's timeouts.
type probe struct {
	deployment *sim.Deployment
	request    kmsg.ProduceRequestTopic
}

func newProbe(t *testing.T, d *sim.Deployment) *probe {
	client := d.Client()
	defer client.Close()
	created, err := kadm.NewClient(client).CreateTopic(t.Context(), probePartitions, -1, nil, probeTopic)
	require.NoError(t, err)
	p := &probe{d, kmsg.ProduceRequestTopic{Topic: probeTopic, TopicID: created.ID}}
	for partition := range int32(probePartitions) {
		batch := recordtest.Values("probe").At(time.Now().UnixMilli()).Bytes()
		p.request.Partitions = append(p.request.Partitions, kmsg.ProduceRequestTopicPartition{Partition: partition, Records: batch})
	}
	require.NoError(t, p.writeAll(time.Now().Add(time.Minute)))
	return p
}

// writeAll returns when every partition has acknowledged a record, or with an error at the deadline.
func (p *probe) writeAll(deadline time.Time) error {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	acknowledged, missing := make(chan int32), map[int32]bool{}
	for partition := range int32(probePartitions) {
		missing[partition] = true
	}
	for next := time.After(0); len(missing) > 0; {
		select {
		case <-next:
			next = time.After(probeInterval)
			for _, g := range p.deployment.Running() {
				attempts.Go(func() { p.write(ctx, g, acknowledged) })
			}
		case partition := <-acknowledged:
			delete(missing, partition)
		case <-ctx.Done():
			return fmt.Errorf("partitions %v of the probe accept no writes", slices.Sorted(maps.Keys(missing)))
		}
	}
	return nil
}

func (p *probe) write(ctx context.Context, g *sim.Gateway, acknowledged chan<- int32) {
	response, err := g.Call(ctx, &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{p.request}})
	if err != nil {
		return
	}
	for _, partition := range response.(*kmsg.ProduceResponse).Topics[0].Partitions {
		if partition.ErrorCode == 0 {
			select {
			case acknowledged <- partition.Partition:
			case <-ctx.Done():
			}
		}
	}
}
