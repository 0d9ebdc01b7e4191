package rehearsal

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// stopGrace is how long the clients have to finish their rounds and to leave the group.
const stopGrace = 3 * time.Second

// workload is what the running clients share.
type workload struct {
	cluster  *cluster
	period   time.Duration
	recorder *recorder
	monitor  *monitor
	// running ends when the clients must begin no more rounds.
	running context.Context
	// producers counts the producers' clients. Each numbers its own records, because Kafka promises
	// no order between a client and its successor.
	producers atomic.Int32
	// onlySmall is set once the topic has refused a large record.
	onlySmall atomic.Bool
}

// startWorkload starts the clients. stop returns when all that they observed has been recorded.
func startWorkload(ctx context.Context, c *cluster, period time.Duration, r *recorder, m *monitor) (stop func()) {
	ctx, closeClients := context.WithCancel(ctx)
	running, finishRounds := context.WithCancel(ctx)
	w := &workload{cluster: c, period: period, recorder: r, monitor: m, running: running}
	var clients sync.WaitGroup
	for kind, client := range map[work]func(context.Context) error{writes: w.produce, transactions: w.transact, commits: w.consume} {
		clients.Go(func() { w.keepRunning(ctx, kind, client) })
	}
	return func() {
		finishRounds()
		defer closeClients()
		defer time.AfterFunc(stopGrace, closeClients).Stop()
		clients.Wait()
	}
}

// keepRunning replaces a client that fails, as an application would be restarted.
func (w *workload) keepRunning(ctx context.Context, kind work, client func(context.Context) error) {
	for range retries.Attempts(w.running) {
		sendsLarge := !w.onlySmall.Load()
		err := client(ctx)
		if !sendsLarge || !tooLarge(err) {
			w.monitor.noteError(kind, err)
		} else if !w.onlySmall.Swap(true) {
			w.monitor.announce("Warning: the topic refuses large records, so only small ones are tested.")
		}
	}
}

// rounds calls round with one client until it fails or the workload stops.
func (w *workload) rounds(ctx context.Context, round func(*kgo.Client) error, options ...kgo.Opt) error {
	return w.cluster.withClient(ctx, func(client *kgo.Client) (err error) {
		for err == nil && backoff.Sleep(w.running, w.period) == nil {
			err = round(client)
		}
		return err
	}, append(options, kgo.WithHooks(w.monitor))...)
}
