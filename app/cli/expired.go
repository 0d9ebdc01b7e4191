package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/topics/recordage"
)

// retention is how long a topic keeps a record after the timestamp that its producer has given it.
type retention struct {
	ms int64 // negative if that timestamp does not expire the record
	// unknown is why the topic's configs could not be read. ms is then Kafka's default.
	unknown error
	// store asks the cluster what stores its records. It is called only for a record that is older than ms.
	store func() storeKind
}

// storeKind tells the stores apart whose retention differs from Kafka's.
type storeKind int

const (
	kafkaOrUnknown storeKind = iota
	embeddedStore
	iggyStore
)

// readRetention asks the cluster for the retention of the topic.
func (p *producer) readRetention(ctx context.Context, admin adminClient) retention {
	store := sync.OnceValue(func() storeKind { return p.readStoreKind(ctx, admin) })
	describeCtx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	configs, err := configResource{kmsg.ConfigResourceTypeTopic, p.topic, p.topic}.describe(describeCtx, admin)
	if err != nil {
		return retention{ms: recordage.Week, unknown: err, store: store}
	}
	values := map[string]string{}
	for _, c := range configs {
		values[c.Name] = orEmpty(c.Value)
	}
	ms, err := strconv.ParseInt(values["retention.ms"], 10, 64)
	if err != nil || !strings.Contains(values["cleanup.policy"], "delete") || values["message.timestamp.type"] == "LogAppendTime" {
		return retention{ms: -1}
	}
	return retention{ms: ms, store: store}
}

// readStoreKind needs DESCRIBE and DESCRIBE_CONFIGS on the cluster.
func (p *producer) readStoreKind(ctx context.Context, admin adminClient) storeKind {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	broker, configs, err := firstBrokerConfigs(ctx, admin)
	if err != nil || !configs.AreOfGateway() {
		return kafkaOrUnknown
	}
	dirs, err := admin.DescribeBrokerLogDirs(ctx, broker, kadm.TopicsSet{p.topic: {0: {}}})
	switch {
	case err != nil:
		return kafkaOrUnknown
	case slices.ContainsFunc(slices.Collect(maps.Keys(dirs)), cluster.OnIggy):
		return iggyStore
	}
	return embeddedStore
}

// warning returns what to say about a record with a timestamp, or "" if the retention has not passed it.
func (r retention) warning(timestamp time.Time) string {
	if r.ms < 0 || time.Now().UnixMilli()-timestamp.UnixMilli() <= r.ms {
		return ""
	}
	at := timestamp.UTC().Format(time.RFC3339)
	when := "soon"
	switch store := r.store(); {
	case store == iggyStore: // it counts from the append
		return ""
	case r.unknown != nil:
		return fmt.Sprintf("has the timestamp %s, so retention may delete it soon; the topic's retention.ms is unknown: %v", at, simplifyError(r.unknown))
	case store == embeddedStore && r.ms == recordage.Week: // the record stays for the whole retention
		return ""
	case store == embeddedStore && recordage.KeepsForAWeek(r.ms):
		when = "in a week"
	}
	return fmt.Sprintf("has the timestamp %s, which is older than the topic's retention.ms of %d, so it may be deleted %s; raise retention.ms to keep such records", at, r.ms, when)
}
