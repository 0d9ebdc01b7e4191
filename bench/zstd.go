package main

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kgo"
)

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
