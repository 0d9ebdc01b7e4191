package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const (
	dataPathRecord = 1 << 10
	// networkBatch is the default of Kafka's Java producer.
	networkBatch   = 16 << 10
	widePartitions = 200
	tailingGroups  = 10

	// delayed and undelayed end the figures of relayed rows.
	delayed, undelayed = ", with delay", ", without delay"
	// These begin the figures of the zstd row.
	oneGroupZstd, tenGroupsZstd = "one group reads zstd", "ten groups read zstd"
)

// bothDelays measures through the relay twice. Setup outside of measure has no delay.
func (d dataPath) bothDelays(put sink, measure func(sink) error) error {
	defer d.relay.setDelay(0)
	for _, c := range []struct {
		delay  time.Duration
		suffix string
	}{{d.delay, delayed}, {0, undelayed}} {
		d.relay.setDelay(c.delay)
		if err := measure(func(figure, unit string, v float64) { put(figure+c.suffix, unit, v) }); err != nil {
			return err
		}
	}
	return nil
}

func withAndWithoutDelay(measure func(context.Context, *target, options, sink) error) func(dataPath, context.Context, *target, sink) error {
	return func(d dataPath, ctx context.Context, t *target, put sink) error {
		d.clients = 1
		return d.bothDelays(put, func(put sink) error {
			return measure(ctx, t, d.options, func(figure, unit string, v float64) {
				if strings.Contains(figure, "p50") || strings.Contains(figure+" ", "p99 ") {
					put(figure, unit, v)
				}
			})
		})
	}
}

func throughputOf(kind string) func(dataPath, context.Context, *target, sink) error {
	return func(d dataPath, ctx context.Context, t *target, put sink) error {
		run, n := kafkaThroughput, max(1, d.bytes/dataPathRecord)
		if t.iggy != nil {
			run = iggyThroughput
		}
		produced, consumed, err := run(ctx, t, d.options, clientKinds[kind], workload{size: dataPathRecord, batch: d.batch, acks: acksAll}, n)
		if err == nil {
			produced.putPerMB("produce, "+kind, n*dataPathRecord, put)
			consumed.putPerMB("consume, "+kind, n*dataPathRecord, put)
		}
		return err
	}
}

// primedTopic creates a topic with a record in each partition, because a first write is slow.
func primedTopic(ctx context.Context, t *target, partitions, batch int) (*topic, workload, error) {
	topic, err := freshTopic(ctx, t, partitions)
	if err != nil {
		return nil, workload{}, err
	}
	w := workload{topic: topic.name, size: dataPathRecord, batch: batch, acks: acksAll}
	if _, _, err := fill(ctx, t, topic, preparedClient{}, w, int64(partitions), 1); err != nil {
		topic.drop(ctx)
		return nil, w, err
	}
	t.awaitIdle(ctx)
	return topic, w, nil
}

func (u usage) rate(records int64) float64 {
	return float64(records*dataPathRecord) / 1e6 / u.elapsed.Seconds()
}

func (d dataPath) fewPartitions(ctx context.Context, t *target, put sink) error {
	topic, w, err := primedTopic(ctx, t, d.partition, networkBatch)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	_, err = d.produceRelayed(ctx, t, topic, w, put)
	return err
}

// produceRelayed returns the number of records in each partition afterwards.
func (d dataPath) produceRelayed(ctx context.Context, t *target, topic *topic, w workload, put sink) ([]int64, error) {
	n := max(1, d.networkBytes/dataPathRecord)
	err := d.bothDelays(put, func(put sink) error {
		used, err := phase{setup: franzClient{}.producer, shares: assign(spread(n, topic.partitions), 1)}.measure(ctx, t, w)
		if err == nil {
			put(fmt.Sprintf("produce to %d partitions", topic.partitions), "MB/s", used.rate(n))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return topic.awaitRecords(ctx, int64(topic.partitions)+2*n)
}

func (d dataPath) manyPartitions(ctx context.Context, t *target, put sink) error {
	topic, w, err := primedTopic(ctx, t, widePartitions, networkBatch)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	stored, err := d.produceRelayed(ctx, t, topic, w, put)
	if err != nil {
		return err
	}
	filler, err := evictCache(ctx, t, d.options)
	if err != nil {
		return err
	}
	defer filler.drop(ctx)
	// The first reader also pays for what the gateway and Iggy have yet to learn about the partitions.
	shares := assign(stored, 1)
	consuming := phase{setup: franzClient{}.consumer, shares: shares}
	if _, err := consuming.measure(ctx, t, w); err != nil {
		return err
	}
	return d.bothDelays(put, func(put sink) error {
		t.awaitIdle(ctx)
		used, err := consuming.measure(ctx, t, w)
		if err == nil {
			put(fmt.Sprintf("consume from %d partitions", widePartitions), "MB/s", used.rate(totalRecords(shares[0])))
		}
		return err
	})
}

// tail measures from the first write until every group has read the last.
func (d dataPath) tail(ctx context.Context, t *target, put sink) error {
	topic, w, err := primedTopic(ctx, t, d.partition, d.batch)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	ctx, cancel := context.WithTimeout(ctx, retryTimeout)
	defer cancel()
	consumers := make([]*kgo.Client, tailingGroups)
	for i := range consumers {
		consumers[i], err = t.client(kgo.ConsumerGroup(fmt.Sprint(topic.name, "-", i)), kgo.ConsumeTopics(topic.name), kgo.FetchMaxWait(fetchMaxWait))
		if err != nil {
			return err
		}
		defer consumers[i].Close()
	}
	readAll := func(n int64, producer func(context.Context) error) error {
		group, ctx := errgroup.WithContext(ctx)
		for _, c := range consumers {
			group.Go(func() error { return consumeRecords(ctx, c, n) })
		}
		group.Go(func() error { return producer(ctx) })
		return group.Wait()
	}
	if err := readAll(int64(d.partition), context.Context.Err); err != nil { // all groups are at the end now
		return err
	}
	n := max(1, d.bytes/2/dataPathRecord)
	producer, err := franzClient{}.producer(ctx, t, w, []share{{records: n}})
	if err != nil {
		return err
	}
	defer producer.close()
	putIggyTraffic := d.meterIggy(t)
	m := t.startMeter(nil)
	if err := readAll(n, producer.run); err != nil {
		return err
	}
	m.read().putPerMB("ten groups tail", tailingGroups*n*dataPathRecord, put)
	putIggyTraffic("ten groups tail", n*dataPathRecord, put)
	return nil
}

// meterIggy returns a function that reports a gateway's traffic with Iggy since now, for each byte of a topic.
func (d dataPath) meterIggy(t *target) func(label string, bytes int64, put sink) {
	if t.iggyPID == 0 {
		return func(string, int64, sink) {}
	}
	m := d.iggy.startMeter(nil)
	return func(label string, bytes int64, put sink) {
		put(label+", Iggy traffic", "B/B", float64(m.read().wire)/float64(bytes))
	}
}

// compressed has one group and then ten read zstd records that are not cached. Each gets a new topic,
// because a gateway caches what it has rebuilt. The figures count the topic's bytes once.
func (d dataPath) compressed(ctx context.Context, t *target, put sink) error {
	d.bytes /= 4
	read := func(label string, groups int) error {
		return uncachedJSON(ctx, t, d.options, func(w workload, stored []int64, bytes int64, _ usage) error {
			putIggyTraffic := d.meterIggy(t)
			used, err := phase{setup: franzClient{}.consumer, shares: slices.Repeat(assign(stored, 1), groups)}.measure(ctx, t, w)
			if err == nil {
				used.putPerMB(label, bytes, put)
				putIggyTraffic(label, bytes, put)
			}
			return err
		})
	}
	if err := read(oneGroupZstd, 1); err != nil {
		return err
	}
	return read(tenGroupsZstd, tailingGroups)
}
