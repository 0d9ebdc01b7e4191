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
	"github.com/twmb/franz-go/pkg/kmsg"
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
	// coordinated has the same for commits and for transactional producers. It is empty without the saboteur.
	coordinated map[string]*atomic.Int64
	stop        func()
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
	if sabotaged(r.plan) {
		w.coordinated = map[string]*atomic.Int64{}
		for name, attempt := range coordinatorRequests {
			succeeded := new(atomic.Int64)
			w.coordinated[name] = succeeded
			running.Go(func() {
				own := r.Client() // a request that hangs holds up its connection
				defer own.Close()
				for ; ctx.Err() == nil; time.Sleep(witnessPause) {
					if attempt(ctx, own, topic) == nil {
						succeeded.Store(time.Now().UnixNano())
					}
				}
			})
		}
	}
	return w
}

// coordinatorRequests are named as in the message of a problem. They use a topic's name as their ID.
var coordinatorRequests = map[string]func(ctx context.Context, client *kgo.Client, topic string) error{
	"group requests": func(ctx context.Context, client *kgo.Client, topic string) error {
		return kadm.NewClient(client).CommitAllOffsets(ctx, topic, kadm.OffsetsList{{Topic: topic, LeaderEpoch: -1}}.Offsets())
	},
	"transaction requests": func(ctx context.Context, client *kgo.Client, topic string) error {
		req := kmsg.InitProducerIDRequest{TransactionalID: &topic, TransactionTimeoutMillis: 10_000, ProducerID: -1, ProducerEpoch: -1}
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	},
}

// uncoordinated names the requests to coordinators that have not succeeded since a time.
func (w *witness) uncoordinated(since time.Time) (names []string) {
	for name, succeeded := range w.coordinated {
		if succeeded.Load() < since.UnixNano() {
			names = append(names, name)
		}
	}
	return names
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
		return unwritten == nil && unread == nil && w.uncoordinated(now) == nil
	})
}
