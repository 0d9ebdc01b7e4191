package measured

import (
	"fmt"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/requests/tracer"
	"github.com/iggykafka/gateway/internal/storage/fastpath"
	"github.com/iggykafka/gateway/internal/util/metric"
)

// operation has the metrics of one method. Its series are created at its first call.
type operation struct {
	name, span string // "append", "backend append"
	durations  *prometheus.HistogramVec
	errs       *prometheus.CounterVec

	once     sync.Once
	observer prometheus.Observer
}

func (o *operation) duration() prometheus.Observer {
	o.once.Do(func() {
		o.observer = o.durations.WithLabelValues(o.name)
		// Create the counters of backend failures at 0. A counter that first appears with the value 1 shows no
		// increase, so alerts would miss the first failure.
		for _, cause := range trouble {
			o.errs.WithLabelValues(o.name, cause)
		}
	})
	return o.observer
}

func (o *operation) failed(err error) { o.errs.WithLabelValues(o.name, cause(err)).Inc() }

// operations has a field for each method that is measured.
type operations struct {
	topic, topicByID, allTopics, createTopic, deleteTopic,
	growTopic, alterTopic, append, read, available,
	bounds, findTime, findMaxTime, deleteRecords, describeProducers,
	logDir, sizes, commitOffsets, fetchOffsets, offsetGroups,
	deleteOffsets, eachGroup, saveGroup, expireOffsets, newProducerID,
	entries, changeEntries *operation
}

// newOperations returns the operations, with the values of their label "operation".
func newOperations(durations *prometheus.HistogramVec, errs *prometheus.CounterVec) operations {
	op := func(name string) *operation {
		return &operation{name: name, span: "backend " + name, durations: durations, errs: errs}
	}
	return operations{
		topic:             op("topic"),
		topicByID:         op("topic_by_id"),
		allTopics:         op("all_topics"),
		createTopic:       op("create_topic"),
		deleteTopic:       op("delete_topic"),
		growTopic:         op("grow_topic"),
		alterTopic:        op("alter_topic"),
		append:            op("append"),
		read:              op("read"),
		available:         op("available"),
		bounds:            op("bounds"),
		findTime:          op("find_time"),
		findMaxTime:       op("find_max_time"),
		deleteRecords:     op("delete_records"),
		describeProducers: op("describe_producers"),
		logDir:            op("log_dir"),
		sizes:             op("sizes"),
		commitOffsets:     op("commit_offsets"),
		fetchOffsets:      op("fetch_offsets"),
		offsetGroups:      op("offset_groups"),
		deleteOffsets:     op("delete_offsets"),
		eachGroup:         op("each_group"),
		saveGroup:         op("save_group"),
		expireOffsets:     op("expire_offsets"),
		newProducerID:     op("new_producer_id"),
		entries:           op("entries"),
		changeEntries:     op("change_entries"),
	}
}

// traffic counts the records and bytes that are appended and read.
type traffic struct {
	recordsIn, bytesIn, recordsOut, bytesOut, duplicates prometheus.Counter
}

// buckets are those of an operation's duration, in seconds. They range from a read of memory to a timeout.
var buckets = []float64{.000005, .00002, .0001, .0005, .001, .005, .01, .05, .1, .5, 1, 5, 30}

// New wraps a backend, and registers its metrics. tracer may be nil.
func New(b backend.Backend, reg prometheus.Registerer, tracer *tracer.Tracer) (*Backend, error) {
	var set metric.Set
	durations := set.Histograms("backend_operation_duration_seconds", "Duration of storage backend operations, by operation.", buckets, "operation")
	errs := set.Counters("backend_operation_errors_total",
		"Failed storage backend operations, by operation and cause. The causes unavailable, outcome_unknown, storage and other indicate backend problems; the rest, such as unknown_topic, result from client requests.",
		"operation", "cause")
	m := &Backend{Backend: b, tracer: tracer, ops: newOperations(durations, errs), traffic: traffic{
		recordsIn:  set.Counter("appended_records_total", "Records appended to partitions."),
		bytesIn:    set.Counter("appended_bytes_total", "Bytes of record batches appended to partitions, as compressed by their producers."),
		recordsOut: set.Counter("read_records_total", "Records in the batches read from partitions, without transaction markers."),
		bytesOut:   set.Counter("read_bytes_total", "Bytes of record batches read from partitions."),
		duplicates: set.Counter("duplicate_batches_total", "Batches that an idempotent producer retried and that were already stored."),
	}}
	if err := set.Register(reg); err != nil {
		return nil, fmt.Errorf("register backend metrics: %w", err)
	}
	paths := fastpath.Of(b)
	paths.Ranges = m.measureRanges(paths.Ranges)
	m.Offer = fastpath.NewOffer(m, paths)
	return m, nil
}
