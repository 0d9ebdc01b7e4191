package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"strconv"
)

const stockValue = 1 << 10

func (o *options) addJavaWarmUpFlag(flags *flag.FlagSet) {
	flags.Int64Var(&o.javaWarmUp, "java-warmup", o.javaWarmUp, "unreported records with which Java's producer warms its JVM up")
}

// stockProducer is a program that takes the arguments of kafka-producer-perf-test.
type stockProducer struct {
	name, program string
	batch         int   // its default limit for a batch, in bytes
	warmUp        int64 // the records that it sends first
}

// stockRate matches the rate in the output of kafka-producer-perf-test. The last one is that of all records after the warm-up.
var stockRate = regexp.MustCompile(`(?s).* ([\d.]+) records/sec`)

// stock measures other producers than franz-go, with their default settings.
func stock(ctx context.Context, t *target, o options, put sink) error {
	if o.java == "" && o.librdkafka == "" {
		return errors.New("-java or -librdkafka is required")
	}
	records := max(o.bytes/stockValue, 1)
	for _, client := range []stockProducer{
		{name: "Java", program: o.java, batch: networkBatch, warmUp: min(records, max(o.javaWarmUp, 0))},
		{name: "librdkafka", program: o.librdkafka, batch: defaults().batch},
	} {
		if client.program == "" {
			continue
		}
		measure := client.run
		if t.kind == bareIggy {
			measure = client.natively
		}
		rate, err := measure(ctx, t, o, records)
		if err != nil {
			return fmt.Errorf("%s: %w", client.name, err)
		}
		put(fmt.Sprintf("produce with %s to %d partitions", client.name, o.partition), "MB/s", rate*stockValue/1e6)
	}
	return nil
}

// natively returns the records per second of a native client with batches of the same size.
func (p stockProducer) natively(ctx context.Context, t *target, o options, records int64) (float64, error) {
	produced, _, err := writeAndRead(ctx, t, o, nativeClient{}, workload{size: stockValue, batch: p.batch, acks: acksAll}, records)
	return float64(records) / produced.elapsed.Seconds(), err
}

// run returns the program's records per second.
func (p stockProducer) run(ctx context.Context, t *target, o options, records int64) (float64, error) {
	topic, err := topicWithFiles(ctx, t, o.partition)
	if err != nil {
		return 0, err
	}
	defer topic.drop(ctx)
	records += p.warmUp
	line := fmt.Sprintln(p.program, "--bootstrap-server", t.addr, "--topic", topic.name, "--num-records", records, "--record-size", stockValue, "--throughput -1")
	if p.warmUp > 0 {
		line += fmt.Sprint("--warmup-records ", p.warmUp)
	}
	producer, err := command(ctx, line)
	if err != nil {
		return 0, err
	}
	t.awaitIdle(ctx)
	if err := warmMemory(ctx, t, o, records*stockValue); err != nil {
		return 0, err
	}
	out, err := producer.Output()
	if err != nil {
		return 0, fmt.Errorf("%w: %s", err, out)
	}
	rate := stockRate.FindSubmatch(out)
	if rate == nil {
		return 0, fmt.Errorf("its output has no rate: %q", out)
	}
	if _, err := topic.awaitRecords(ctx, records+int64(o.partition)); err != nil {
		return 0, err
	}
	return strconv.ParseFloat(string(rate[1]), 64)
}
