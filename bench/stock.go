package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
)

const stockValue = 1 << 10

// stockRate matches the rate in the output of kafka-producer-perf-test. The last one is that of the whole run.
var stockRate = regexp.MustCompile(`(?s).* ([\d.]+) records/sec`)

// stock measures other producers than franz-go, with their default settings.
func stock(ctx context.Context, t *target, o options, put sink) error {
	if o.java == "" && o.librdkafka == "" {
		return errors.New("-java or -librdkafka is required")
	}
	for _, client := range []struct{ name, program string }{{"Java", o.java}, {"librdkafka", o.librdkafka}} {
		if client.program == "" {
			continue
		}
		rate, err := runStock(ctx, t, o, client.program)
		if err != nil {
			return fmt.Errorf("%s: %w", client.name, err)
		}
		put(fmt.Sprintf("produce with %s to %d partitions", client.name, o.partition), "MB/s", rate*stockValue/1e6)
	}
	return nil
}

// runStock runs a program that takes the arguments of kafka-producer-perf-test, and returns its records per second.
func runStock(ctx context.Context, t *target, o options, program string) (float64, error) {
	topic, err := topicWithFiles(ctx, t, o.partition)
	if err != nil {
		return 0, err
	}
	defer topic.drop(ctx)
	records := max(o.bytes/stockValue, 1)
	producer, err := command(ctx, fmt.Sprintln(program, "--bootstrap-server", t.addr, "--topic", topic.name,
		"--num-records", records, "--record-size", stockValue, "--throughput -1"))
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
