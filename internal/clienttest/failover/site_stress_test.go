//go:build stress && clients && linux

package failover

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/test/machinetest"
)

// site is a production setup on machines of its own.
type site struct {
	*machinetest.Site
	t *testing.T
}

func (s site) newClient(options ...kgo.Opt) *kgo.Client {
	return newClient(s.t, s.Brokers, append(s.Options(), options...)...)
}

// createTopic takes configs as NAME=VALUE.
func (s site) createTopic(name string, partitions int32, configs ...string) {
	s.t.Helper()
	values := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		values[key] = &value
	}
	client := s.newClient()
	defer client.Close()
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(int32(timeout.Milliseconds()))
	_, err := admin.CreateTopic(s.t.Context(), partitions, -1, values, name)
	require.NoError(s.t, err, name)
}

// readThrough reads partitions from their start up to and including the given offsets.
func (s site) readThrough(ctx context.Context, topic string, last map[int32]int64, read func(*kgo.Record) error) error {
	unread, starts := maps.Clone(last), map[int32]kgo.Offset{}
	for partition := range last {
		starts[partition] = kgo.NewOffset().AtStart()
	}
	client := s.newClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: starts}))
	defer client.Close()
	for len(unread) > 0 {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("%s has not been read up to %v: %w", topic, unread, context.Cause(ctx))
		}
		for r := range fetches.RecordsAll() {
			if err := read(r); err != nil {
				return fmt.Errorf("%s/%d at offset %d: %w", topic, r.Partition, r.Offset, err)
			}
			if r.Offset >= last[r.Partition] {
				delete(unread, r.Partition)
			}
		}
	}
	return nil
}

// numbered returns a value that begins with a number, and that no codec can shrink.
func numbered(n, size int) []byte {
	value := make([]byte, size)
	_, _ = rand.Read(value)
	copy(value, fmt.Sprint(n, " "))
	return value
}

// numberOf returns 0 if the value has no number.
func numberOf(r *kgo.Record) int {
	text, _, _ := strings.Cut(string(r.Value[:min(len(r.Value), 20)]), " ")
	n, _ := strconv.Atoi(text)
	return n
}

// rewrittenTable is a compacted topic that the gateway rewrites often. Some of its keys are written only once.
type rewrittenTable struct {
	site
	writer  *kgo.Client
	updates int
	want    map[string]int  // the number of each key's latest update
	last    map[int32]int64 // the latest offset in each partition
}

const tableTopic = "table"

func (s site) createTable() *rewrittenTable {
	s.createTopic(tableTopic, 3, "cleanup.policy=compact", "iggy.rewrite=true", "segment.bytes=1048576", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
	return &rewrittenTable{site: s, writer: s.newClient(kgo.DefaultProduceTopic(tableTopic)), want: map[string]int{}, last: map[int32]int64{}}
}

// update writes some records, and returns when all are acknowledged.
func (tb *rewrittenTable) update(ctx context.Context, count int) error {
	var records []*kgo.Record
	for range count {
		tb.updates++
		key, size := fmt.Sprint("often-", tb.updates%31), 8<<10
		if tb.updates%10 == 0 {
			key, size = fmt.Sprint("once-", tb.updates), 100
		}
		records = append(records, &kgo.Record{Key: []byte(key), Value: numbered(tb.updates, size)})
	}
	if err := produce(ctx, tb.writer, records...); err != nil {
		return err
	}
	for _, r := range records {
		tb.want[string(r.Key)] = numberOf(r)
		tb.last[r.Partition] = r.Offset
	}
	return nil
}

// produce is ProduceSync, but also ends with its context while a request is in flight.
func produce(ctx context.Context, client *kgo.Client, records ...*kgo.Record) error {
	done := make(chan error, 1)
	go func() { done <- client.ProduceSync(context.WithoutCancel(ctx), records...).FirstErr() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("produce: %w", context.Cause(ctx))
	}
}

func (tb *rewrittenTable) verify(ctx context.Context) error {
	got := map[string]int{}
	err := tb.readThrough(ctx, tableTopic, tb.last, func(r *kgo.Record) error {
		got[string(r.Key)] = numberOf(r)
		return nil
	})
	if err != nil {
		return err
	}
	for key, want := range tb.want {
		if got[key] != want {
			return fmt.Errorf("the key %s has update %d instead of %d", key, got[key], want)
		}
	}
	return nil
}

// requireRewritten fails the test unless Iggy has a copy of the table's live records.
func (tb *rewrittenTable) requireRewritten() {
	streams, err := tb.Root().GetStreams(tb.t.Context())
	require.NoError(tb.t, err)
	for _, stream := range streams {
		if strings.HasPrefix(stream.Name, "kafka-gateway-bases-") && stream.TopicsCount > 0 {
			return
		}
	}
	tb.t.Error("the table has never been rewritten")
}
