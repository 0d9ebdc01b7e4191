package plugin

import (
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
)

// Filter checks or changes the records of some topics. The zero value does nothing.
//
// Produce and Fetch return nil to pass the record on, with any changes that they have made
// to it, [Reject] to reject it, or [Retry]. Any other error closes the connection, so that the
// client retries and no record is lost. A function may see a record more than once, and should
// treat it the same way each time.
//
// The gateway handles compression, checksums and size limits. It preserves offsets,
// producer sequences and transactions, and does not decode the records of other topics.
//
// # What a function sees
//
// It sees only topics that the caller may write to or read. It sees aborted records, but never
// transaction markers. Searches by timestamp and consumer lag refer to the stored records.
//
// In the console, the caller is the user who has logged in. Without a login, it is User:ANONYMOUS at
// /0.0.0.0, with only READ and DESCRIBE on the topic. The console's actions pass through Produce
// functions and middleware too.
//
// # Limits
//
// A filter may add 32 MiB to a batch. To keep batches that are too large for a Fetch function out of
// a topic, add a Produce function that returns nil.
//
// All filters together get half of memory_budget. One Produce request has 30 seconds in each filter,
// including its wait for that memory, and two minutes more with acks=0. Then the function's context
// ends. A fetch that has filtered for half a second ends after its current batch if other fetches of
// the topic wait for memory, and its consumer fetches the rest again.
//
// # Share groups
//
// Fetch filters apply to share groups too. A record that a filter rejects for one member counts as delivered,
// and is kept from that member for a second. Set the delivery limit above the number of such members.
//
// If a Fetch filter covers the source of a dead letter, a client sees the copied key, value and headers only if it may
// read the source and would get the same there. Otherwise they are left out, as they are in the console and once
// the original is deleted. While the source is unavailable, consumers wait at the letter.
type Filter struct {
	// Topics lists the names of the filtered topics. In a name, * matches any number of
	// characters and ? matches one. It must not be empty if there is a function. Patterns
	// also match __consumer_offsets, whose records are binary and do not pass through Produce.
	Topics []string
	// ExcludeTopics has patterns of the same form for topics that are not filtered after all.
	ExcludeTopics []string
	// Produce is called for each record before it is stored, if the caller may write to
	// the topic. A rejection fails the record's whole batch with INVALID_RECORD, and names the
	// record's index and the reason. The handler may still refuse a record that passes: limits
	// such as max.message.bytes apply to the changed batch.
	Produce func(ctx context.Context, call handler.Call, r *Record) error
	// Fetch is called for each record before it is sent to a consumer. A rejected record is
	// left out. The stored record never changes. In a share group, a rejection counts as one
	// delivery, and the record is offered again. For a dead letter of a filtered topic, it is also
	// called for the original and the records near that, if the caller may read their topic.
	Fetch func(ctx context.Context, call handler.Call, r *Record) error
}

// Record is what a [Filter] sees. The filter may replace or modify Key, Value, Headers and
// Timestamp. The record and its slices are valid only during the call.
type Record struct {
	Topic     string
	Partition int32
	// Key and Value are nil if they are null. A null value is a tombstone.
	Key, Value []byte
	Headers    []Header
	// Timestamp has millisecond precision, and is zero if the record has none. Changes have
	// no effect in a topic that uses LogAppendTime.
	Timestamp time.Time
}

// Header is a record header. Keys may repeat.
type Header struct {
	Key   string
	Value []byte
}

// filter applies one plugin's Filter to Produce requests and Fetch responses.
type filter struct {
	Filter
	plugin     string
	store      backend.Backend
	log        *zap.Logger
	warnings   *rate.Sometimes
	rejections *rejectionLog
	rotation   *rotation
	rejected   struct{ produce, fetch prometheus.Counter }
}

// validPattern refuses what can match no topic, such as most regular expressions.
var validPattern = regexp.MustCompile(`^[a-zA-Z0-9._*?-]+$`)

func newFilter(plugin string, f Filter, store backend.Backend, log *zap.Logger, metrics prometheus.Registerer) (*filter, error) {
	active := f.Produce != nil || f.Fetch != nil
	switch {
	case active && len(f.Topics) == 0:
		return nil, errors.New(`the filter has no topics; use "*" for all topics`)
	case !active && len(f.Topics) > 0:
		return nil, errors.New("the filter has topics, but neither a Produce nor a Fetch function")
	}
	for _, pattern := range slices.Concat(f.Topics, f.ExcludeTopics) {
		if !validPattern.MatchString(pattern) || pattern == ".*" {
			return nil, fmt.Errorf("invalid topic pattern %q: use a topic name with the wildcards * and ?, not a regular expression", pattern)
		}
	}
	created := &filter{Filter: f, plugin: plugin, store: store, log: log, warnings: &rate.Sometimes{Interval: time.Minute}, rotation: new(rotation)}
	if !active {
		return created, nil
	}
	rejected, err := rejectedRecords(metrics)
	if err != nil {
		return nil, err
	}
	created.rejections = newRejectionLog(log.With(zap.String("plugin", plugin)))
	created.rejected.produce = rejected.WithLabelValues(plugin, kmsg.Produce.Name())
	created.rejected.fetch = rejected.WithLabelValues(plugin, kmsg.Fetch.Name())
	return created, nil
}

// rejectedRecords returns the counter that all filters share.
func rejectedRecords(metrics prometheus.Registerer) (*prometheus.CounterVec, error) {
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "kafka_gateway_filter_rejected_records_total",
		Help: "Records that a filter rejected on Produce or left out on Fetch.",
	}, []string{"plugin", "api"})
	err := metrics.Register(counter)
	if registered, ok := errors.AsType[prometheus.AlreadyRegisteredError](err); ok {
		if existing, ok := registered.ExistingCollector.(*prometheus.CounterVec); ok {
			return existing, nil
		}
	}
	return counter, err
}

// wrap puts the filter around the handlers of Produce, Fetch and ShareFetch, as ordinary middleware.
func (f *filter) wrap(next handler.Handler) handler.Handler {
	if f.Produce != nil {
		next = Around(f.produce).wrap(f.plugin, next)
	}
	if f.Fetch != nil {
		next = Around(guarded(f, (*filter).fetch)).wrap(f.plugin, next)
		next = Around(guarded(f, (*filter).shareFetch)).wrap(f.plugin, next)
	}
	return next
}

// firstTopicIDVersion is the version from which Produce and Fetch name topics by id.
const firstTopicIDVersion = 13

// match returns the name of a topic in a request or response, and whether it is filtered.
// After an error, the topic's records must not pass.
func (f *filter) match(ctx context.Context, version int16, name string, id [16]byte) (_ string, filtered bool, err error) {
	if version >= firstTopicIDVersion {
		topic, err := f.store.TopicByID(ctx, id)
		if err != nil {
			return "", false, err
		}
		name = topic.Name
	}
	return name, f.covers(name), nil
}

func (f *filter) covers(topic string) bool {
	return matchesAny(f.Topics, topic) && !matchesAny(f.ExcludeTopics, topic)
}

func matchesAny(patterns []string, topic string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := path.Match(pattern, topic) // the patterns are valid
		return ok
	})
}
