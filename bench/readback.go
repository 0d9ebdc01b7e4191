package main

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kgo"
)

// readBack produces JSON records with zstd, pushes them out of the gateway's batch cache, and consumes them.
func readBack(ctx context.Context, t *target, o options, put sink) error {
	return uncachedJSON(ctx, t, o, func(w workload, stored []int64, bytes int64, produced usage) error {
		consumed, err := phase{setup: franzClient{}.consumer, shares: assign(stored, 1)}.measure(ctx, t, w)
		if err != nil {
			return err
		}
		produced.putPerMB("produce zstd JSON", bytes, put)
		consumed.putPerMB("consume zstd JSON", bytes, put)
		if consumed.wire > 0 {
			put("produce zstd JSON traffic", "MB", float64(produced.wire)/1e6)
			put("consume zstd JSON traffic", "MB", float64(consumed.wire)/1e6)
		}
		return nil
	})
}

// uncachedJSON calls consume with a topic of such records, the number in each partition and their size.
func uncachedJSON(ctx context.Context, t *target, o options, consume func(w workload, stored []int64, bytes int64, produced usage) error) error {
	topic, err := freshTopic(ctx, t, o.partition)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	events, bytes := jsonEvents(o.bytes, o.records)
	w := zstdWorkload(topic.name, o.batch, events)
	produced, stored, err := fill(ctx, t, topic, franzClient{}, w, int64(len(events)), 1)
	if err != nil {
		return err
	}
	filler, err := evictCache(ctx, t, o)
	if err != nil {
		return err
	}
	defer filler.drop(ctx)
	t.awaitIdle(ctx)
	return consume(w, stored, bytes, produced)
}

func zstdWorkload(topic string, batch int, values [][]byte) workload {
	return workload{topic: topic, batch: batch, acks: acksAll, codec: kgo.ZstdCompression(), value: func(i int64) []byte { return values[i] }}
}

// evictCache fills a gateway's batch cache with another topic, which the caller drops. That topic
// has a reader, or the gateway would not evict anything for it.
func evictCache(ctx context.Context, t *target, o options) (*topic, error) {
	topic, w, err := primedTopic(ctx, t, 1, o.batch)
	if err != nil {
		return nil, err
	}
	const size = 64 << 10
	if _, err = (phase{setup: preparedClient{}.consumer, shares: assign([]int64{1}, 1)}).measure(ctx, t, w); err == nil {
		w.size = size
		_, err = phase{setup: preparedClient{}.producer, shares: assign([]int64{max(1, o.evict/size)}, 1)}.measure(ctx, t, w)
	}
	if err != nil {
		topic.drop(ctx)
		return nil, fmt.Errorf("evict the batch cache: %w", err)
	}
	return topic, nil
}

// jsonEvents returns distinct records of about 300 bytes, up to the limits, and their total size.
// They are the same in every run.
func jsonEvents(maxBytes, maxRecords int64) (events [][]byte, bytes int64) {
	random := rand.New(rand.NewPCG(1, 1))
	pick := func(words ...string) string { return words[random.IntN(len(words))] }
	for len(events) == 0 || bytes < maxBytes && int64(len(events)) < maxRecords {
		event := fmt.Appendf(nil, `{"event_id":%d,"timestamp":%d,"type":%q,"user":{"id":"user-%d","country":%q,"plan":%q},`+
			`"page":"https://shop.example.com/products/%d","agent":"Mozilla/5.0 (%s) AppleWebKit/537.36 (KHTML, like Gecko)","duration_ms":%d,"status":%s}`,
			len(events), 1_700_000_000_000+7*int64(len(events)), pick("page_view", "click", "add_to_cart", "purchase"),
			random.IntN(100_000), pick("US", "DE", "IN", "BR", "JP"), pick("free", "team", "enterprise"), random.IntN(5000),
			pick("X11; Linux x86_64", "Windows NT 10.0; Win64; x64", "Macintosh; Intel Mac OS X 10_15_7"), random.IntN(2000), pick("200", "200", "200", "404"))
		events, bytes = append(events, event), bytes+int64(len(event))
	}
	return events, bytes
}
