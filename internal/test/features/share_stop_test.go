package features

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

// closingWorker is a consumer whose application has stopped polling. Like Java's, it closes when its last
// ShareFetch has been answered.
type closingWorker struct {
	fetching atomic.Bool
	answered chan struct{}
}

func (w *closingWorker) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.ShareFetch.Int16() {
		w.fetching.Store(true)
	}
}

func (w *closingWorker) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.ShareFetch.Int16() {
		select {
		case w.answered <- struct{}{}:
		default:
		}
	}
}

func TestWorkersThatStopTogetherLoseNoJob(t *testing.T) {
	t.Parallel()
	eachBackend(t, func(t *testing.T, storage gatewaytest.Option) {
		q := startQueue(t, storage)
		q.createTopic()
		q.join("g").client.Close()
		var closed sync.WaitGroup
		for range 10 {
			w := &closingWorker{answered: make(chan struct{}, 1)}
			client := q.newClient(kgo.ShareGroup("g"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(10*time.Second), kgo.WithHooks(w))
			q.await("a fetch", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
				defer cancel()
				client.PollFetches(ctx)
				return w.fetching.Load()
			})
			closed.Go(func() {
				<-w.answered
				client.Close()
			})
		}
		q.produce(keyed("a", "b")...)
		closed.Wait()
		require.ElementsMatch(t, []int64{0, 1}, q.consumer("g").drain())
	})
}

func TestRestartKeepsAJobOnItsLastDelivery(t *testing.T) {
	t.Parallel()
	eachBackend(t, func(t *testing.T, storage gatewaytest.Option) {
		const limit = 5
		outlivesGateway := t
		require.True(t, t.Run("before", func(t *testing.T) {
			q := startQueue(t, storage)
			q.createTopic()
			q.produce(keyed("a")...)
			q.join("g").client.Close()
			// A client with the test's cleanup would close before the gateway stops.
			client, err := kgo.NewClient(kgo.SeedBrokers(q.addr), kgo.ShareGroup("g"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(pause), kgo.RequestRetries(0))
			require.NoError(t, err)
			outlivesGateway.Cleanup(client.Close)
			worker := &consumer{q, "g", client}
			job := worker.acquire(1)[0]
			for job.DeliveryCount() < limit {
				worker.ack(kgo.AckRelease, job)
				job = worker.acquire(1)[0]
			}
		}))
		t.Run("after", func(t *testing.T) {
			require.EqualValues(t, limit, startQueue(t, storage).consumer("g").acquire(1)[0].DeliveryCount())
		})
	})
}
