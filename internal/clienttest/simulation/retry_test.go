//go:build synctests

package simulation

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/plugin"
)

// A gateway dies between storing a transactional batch and responding. Its successor has to find both the
// batch and the open transaction in the log, or it would refuse the retry.
func TestTransactionalRetryAfterACrash(t *testing.T) {
	for name, spec := range map[string]sim.Spec{
		"embedded":      {Embedded: true},
		"record format": {Mode: sim.Standby, Gateways: 2, Iggy: iggytest.V010},
		"batch format":  {Mode: sim.Standby, Gateways: 2, Iggy: iggytest.V010, Format: iggytest.BatchFormat},
	} {
		for protocol, versions := range map[string]*kversion.Versions{"version 1": kversion.V3_7_0(), "version 2": kversion.Stable()} {
			t.Run(name+"/"+protocol, func(t *testing.T) {
				sim.Run(t, func(t *testing.T) { retryAfterCrashes(t, spec, versions) })
			})
		}
	}
}

func retryAfterCrashes(t *testing.T, spec sim.Spec, versions *kversion.Versions) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	crashes := make(chan func(), 1)
	crashAfterAppend := func(ctx context.Context, _ handler.Call, _ *kmsg.ProduceRequest, next plugin.Next[*kmsg.ProduceResponse]) (*kmsg.ProduceResponse, error) {
		resp, err := next(ctx)
		if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			return resp, err
		}
		select {
		case crash := <-crashes:
			crash()
			return nil, errors.New("crashed")
		default:
			return resp, nil
		}
	}
	spec.Modules = []sim.Module{plugin.New("crash", plugin.Around(crashAfterAppend))}
	d := sim.Start(t, spec)
	client := d.Client(kgo.MaxVersions(versions), kgo.TransactionalID("id"), kgo.TransactionTimeout(5*time.Minute),
		kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()

	// Each transaction has two batches of two records, and a marker.
	for _, baseOffsets := range [][]int64{{0, 2}, {5, 7}} {
		require.NoError(t, client.BeginTransaction())
		for _, want := range baseOffsets {
			leader := d.Controller()
			crashes <- leader.Kill
			first := &kgo.Record{Topic: topic}
			sent := make(chan error, 1)
			go func() { sent <- client.ProduceSync(ctx, first, &kgo.Record{Topic: topic}).FirstErr() }()
			d.Await("the crash", func() bool { return !leader.Running() })
			if !spec.Embedded {
				d.Settle() // the standby takes over
			}
			leader.Start()
			d.Settle()
			require.NoError(t, <-sent)
			require.Equal(t, want, first.Offset)
		}
		require.NoError(t, client.EndTransaction(ctx, kgo.TryCommit))
	}
}
