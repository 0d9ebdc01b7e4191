//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	witnessPartitions = 3
	witnessPause      = 2 * time.Second
)

// witness is a correct client that produces to each partition of its topic, and reads them all.
type witness struct {
	topic string
	// produced and fetched are the times of the last successes, in Unix nanoseconds.
	produced, fetched [witnessPartitions]atomic.Int64
	stop              func()
}

func (r *run) createWitnessTopic() string {
	r.specimens++
	name, client := fmt.Sprint("witness-", r.specimens), r.Client()
	defer client.Close()
	r.Await("the topic "+name, func() bool {
		_, err := kadm.NewClient(client).CreateTopic(r.t.Context(), witnessPartitions, -1, nil, name)
		return err == nil || errors.Is(err, kerr.TopicAlreadyExists)
	})
	return name
}

func (r *run) startWitness(topic string) *witness {
	client := r.Client(kgo.ConsumeTopics(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.AllowIdempotentProduceCancellation(),
		kgo.RetryBackoffFn(func(int) time.Duration { return witnessPause }))
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	w := &witness{topic: topic, stop: sync.OnceFunc(func() { cancel(); client.Close(); running.Wait() })}
	r.t.Cleanup(w.stop)
	for p := range int32(witnessPartitions) {
		running.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(witnessPause) {
				if client.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: p, Value: []byte(topic)}).FirstErr() == nil {
					w.produced[p].Store(time.Now().UnixNano())
				}
			}
		})
	}
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(witnessPause / 2) {
			client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { w.fetched[r.Partition].Store(time.Now().UnixNano()) })
		}
	})
	return w
}

// stuck names the partitions that it has not produced to since a time, and the others that it has not read since.
func (w *witness) stuck(since time.Time) (unwritten, unread []string) {
	for p := range witnessPartitions {
		switch name := fmt.Sprintf("%s/%d", w.topic, p); {
		case w.produced[p].Load() < since.UnixNano():
			unwritten = append(unwritten, name)
		case w.fetched[p].Load() < since.UnixNano():
			unread = append(unread, name)
		}
	}
	return unwritten, unread
}

func (r *run) awaitWitness(w *witness) {
	now := time.Now()
	r.AwaitWithin(time.Minute, "the client of "+w.topic, func() bool {
		unwritten, unread := w.stuck(now)
		return unwritten == nil && unread == nil
	})
}
