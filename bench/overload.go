package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// overloadValue is the size of a record, and nearly that of its batch.
const overloadValue = 4000

// offeredLoad goes to a topic's partitions in turn. Only what is acknowledged after settle counts,
// because a server can put work off for a while.
type offeredLoad struct {
	topic            *topic
	rate             int // records per second
	settle, duration time.Duration
}

// overload measures how much a server stores at each of the -offered loads. A batch has one record, so
// that the client cannot make its load cheaper when the server falls behind.
func overload(ctx context.Context, t *target, o options, put sink) error {
	topic, err := topicWithFiles(ctx, t, o.partition)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	var light bystanders
	defer light.close(ctx)
	if o.bystanders {
		if err := light.connect(ctx, t); err != nil {
			return err
		}
	}
	wait(ctx, o.rest) // Kafka finishes the disk work for a new topic in the background
	for _, megabytes := range o.offered {
		label := fmt.Sprintf("offer %d MB/s to %d partitions", megabytes, o.partition)
		load := offeredLoad{topic: topic, rate: max(megabytes*1e6/overloadValue/o.clients, 1), settle: o.duration / 2, duration: o.duration}
		took := make([][]float64, o.clients)
		clients, ctx := errgroup.WithContext(ctx)
		for i := range took {
			clients.Go(func() (err error) {
				took[i], err = load.send(ctx, t)
				return err
			})
		}
		if o.bystanders && wait(ctx, load.settle) {
			clients.Go(func() error { return light.measure(ctx, o.duration, label, put) })
		}
		if err := clients.Wait(); err != nil {
			return err
		}
		ms := slices.Concat(took...)
		put(label+" stored", "MB/s", float64(len(ms))*overloadValue/1e6/o.duration.Seconds())
		putPercentiles(label, ms, put)
		if tasks, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", t.pid)); err == nil {
			put(label+" threads", "", float64(len(tasks)))
		}
	}
	return nil
}

func manualProducer(t *target, topic *topic, opts ...kgo.Opt) (*kgo.Client, error) {
	return t.client(append(opts, kgo.DefaultProduceTopic(topic.name), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

// topicWithFiles returns a new topic with a record in each partition.
func topicWithFiles(ctx context.Context, t *target, partitions int) (*topic, error) {
	topic, err := freshTopic(ctx, t, partitions)
	if err != nil {
		return nil, err
	}
	if err := createFiles(ctx, t, topic); err != nil {
		topic.drop(ctx)
		return nil, err
	}
	return topic, nil
}

func createFiles(ctx context.Context, t *target, topic *topic) error {
	producer, err := manualProducer(t, topic)
	if err != nil {
		return err
	}
	defer producer.Close()
	return produceSmallRecords(ctx, producer, topic.partitions)
}

// send produces the load. It returns the latency of each record that counts, from when the client has taken it.
func (l offeredLoad) send(ctx context.Context, t *target) (ms []float64, _ error) {
	producer, err := manualProducer(t, l.topic, kgo.ProducerBatchMaxBytes(overloadValue*3/2), kgo.MaxBufferedRecords(10_000))
	if err != nil {
		return nil, err
	}
	var pending sync.WaitGroup
	var failed firstError
	begin := time.Now()
	running, cancel := context.WithDeadline(ctx, begin.Add(l.settle+l.duration))
	defer cancel()
	value := make([]byte, overloadValue)
	err = atRate(running, begin, l.rate, int(float64(l.rate)*(l.settle+l.duration).Seconds()), func(i int, _ time.Time) error {
		pending.Add(1)
		sent := time.Now()
		producer.Produce(running, &kgo.Record{Partition: int32(i % l.topic.partitions), Value: value}, func(r *kgo.Record, err error) {
			defer pending.Done()
			if running.Err() != nil {
				return
			}
			failed.promise(r, err)
			if err == nil && time.Since(begin) >= l.settle { // franz-go calls one promise at a time
				ms = append(ms, time.Since(sent).Seconds()*1e3)
			}
		})
		return failed.get()
	})
	if errors.Is(err, context.DeadlineExceeded) {
		err = nil
	}
	<-running.Done()
	producer.Close()
	pending.Wait()
	return ms, cmp.Or(err, ctx.Err(), failed.get())
}
