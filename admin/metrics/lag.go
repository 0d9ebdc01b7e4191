package metrics

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"

	"github.com/iggykafka/gateway/admin/internal/leaders"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/sharegroups"
	"github.com/iggykafka/gateway/internal/common/topology"
	"github.com/iggykafka/gateway/internal/util/escape"
)

// maxName is the longest group name that is shown as a label, in bytes. Kafka
// lets a client choose one of 32 KiB.
const maxName = 256

// store is the part of the backend that a scan uses.
type store interface {
	AllTopics(context.Context) ([]backend.Topic, error)
	OffsetGroups(context.Context) ([]string, error)
	FetchOffsets(context.Context, string, []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error)
	Bounds(context.Context, backend.Partition) (backend.Bounds, error)
	LogDir(context.Context) (backend.LogDir, error)
}

// lag is how far a group is behind the end of a partition, in records.
type lag struct {
	group, topic string
	partition    int32
	records      int64
}

// lags holds the lags that one scan found.
type lags struct {
	series  []lag
	text    []byte // series in the text format
	omitted int    // groups
}

// lagsOf computes the lag of every group. It adds whole groups, the most recently used first,
// until max series are reached, an error occurs or ctx ends, and counts the remaining
// groups as omitted. With several gateways, a leader that does not respond omits only
// the groups of its partitions.
func lagsOf(ctx context.Context, s store, shares shares, live coordinator.Lister, topics []backend.Topic, max int) (lags, error) {
	var out lags
	if max == 0 {
		return out, nil
	}
	groups, err := s.OffsetGroups(ctx)
	if err != nil {
		return out, err
	}
	shareGroups, err := shares.list(ctx)
	if err != nil {
		return out, err
	}
	if len(shareGroups) > 0 {
		groups = slices.Compact(slices.Sorted(slices.Values(slices.Concat(groups, shareGroups))))
	}
	groups = byRecentUse(ctx, s, live, groups)
	gateways := topology.GatewaysOf(s)
	if gateways != nil {
		if s, err = prefetch(ctx, gateways, s, groups, max); err != nil {
			return lags{omitted: len(groups)}, err
		}
	}
	var unreachable error
	look := look{store: s, names: make(map[uuid.UUID]string, len(topics)), ends: map[backend.Partition]int64{}}
	for _, t := range topics {
		look.names[t.ID] = escape.Unique(t.Name)
	}
	for i, group := range groups {
		if len(group) > maxName {
			out.omitted++
			continue
		}
		lagOf := look.group
		if _, isShare := slices.BinarySearch(shareGroups, group); isShare {
			lagOf = shares.lags
		}
		of, err := lagOf(ctx, group)
		if gateways != nil && leaders.Unreachable(err) && ctx.Err() == nil {
			out.omitted, unreachable = out.omitted+1, err
			continue
		}
		if err != nil || len(out.series)+len(of) > max {
			out.omitted += len(groups) - i
			return out, cmp.Or(err, unreachable)
		}
		out.series = append(out.series, of...)
	}
	return out, unreachable
}

// look is one scan of all groups. It reads each log end offset only once.
type look struct {
	store store
	names map[uuid.UUID]string
	ends  map[backend.Partition]int64
}

// group returns the lags of one group, by topic and partition.
func (l *look) group(ctx context.Context, group string) ([]lag, error) {
	committed, err := l.store.FetchOffsets(ctx, group, nil)
	if err != nil {
		return nil, err
	}
	group = escape.Unique(group)
	out := make([]lag, 0, len(committed))
	for p, c := range committed {
		topic, known := l.names[p.Topic]
		if !known { // deleted, or created during the scan
			continue
		}
		end, err := l.end(ctx, p)
		if errors.Is(err, backend.ErrUnknownTopic) || errors.Is(err, backend.ErrUnknownPartition) {
			continue
		}
		if err != nil {
			return nil, err
		}
		out = append(out, lag{group, topic, p.Index, max(0, end-c.Offset)})
	}
	slices.SortFunc(out, byPartition)
	return out, nil
}

func byPartition(a, b lag) int {
	return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
}

// shares reads the lag of share groups. The zero value has none.
type shares struct {
	groups     coordinator.Lister
	partitions coordinator.SharePartitions
}

// list returns the sorted IDs of the share groups.
func (s shares) list(ctx context.Context) (ids []string, err error) {
	if s.partitions == nil {
		return nil, nil
	}
	// While groups load, a list waits. It is not needed as long as no share group has state.
	if stored, err := s.partitions.Groups(ctx); len(stored) == 0 || err != nil {
		return nil, err
	}
	listed, err := sharegroups.List(ctx, s.groups, s.partitions, coordinator.Filter{Types: []string{coordinator.TypeShare}})
	for _, l := range listed {
		ids = append(ids, l.Group)
	}
	return ids, err
}

// lags returns the lags of one group, by topic and partition.
func (s shares) lags(ctx context.Context, group string) (out []lag, err error) {
	offsets, err := s.partitions.Offsets(ctx, group)
	for _, o := range offsets {
		if o.Lag >= 0 {
			out = append(out, lag{escape.Unique(group), escape.Unique(o.Topic), o.Partition, o.Lag})
		}
	}
	slices.SortFunc(out, byPartition)
	return out, err
}

func (l *look) end(ctx context.Context, p backend.Partition) (int64, error) {
	if end, known := l.ends[p]; known {
		return end, nil
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	bounds, err := l.store.Bounds(ctx, p)
	if err != nil {
		return 0, err
	}
	l.ends[p] = bounds.End
	return bounds.End, nil
}

// found is the result of one scan of the store.
type found struct {
	at   time.Time
	took time.Duration
	// cluster is false on a gateway that leaves topics, partitions and lags to the controller.
	cluster            bool
	topics, partitions int
	lags               lags
	dir                *backend.LogDir // nil if unknown
	err                error
}

// find scans the store.
func find(ctx context.Context, s store, shares shares, live coordinator.Lister, seriesMax int) found {
	f := found{at: time.Now(), cluster: topology.IsController(topology.GatewaysOf(s))}
	topics, err := s.AllTopics(ctx)
	f.topics = len(topics)
	for _, t := range topics {
		f.partitions += int(t.Partitions)
	}
	// This comes before the lags, which may use up the timeout.
	if dir, err := s.LogDir(ctx); err == nil {
		f.dir = &dir
	}
	if err == nil && f.cluster {
		f.lags, err = lagsOf(ctx, s, shares, live, topics, seriesMax)
	}
	f.err, f.lags.text = err, textOf(f.lags.series)
	f.took = time.Since(f.at)
	return f
}

// textOf encodes the lag metric in the text format.
func textOf(lags []lag) []byte {
	family := familyOf(lags)
	if family == nil {
		return nil
	}
	var out bytes.Buffer
	out.Grow(128 * len(lags))
	if _, err := expfmt.MetricFamilyToText(&out, family); err != nil {
		return nil // only for a failing writer or an unnamed family
	}
	return out.Bytes()
}

// familyOf builds the lag metric, or returns nil without lags. It bypasses the
// registry, which takes longer to check and sort 10,000 series than a scan takes.
func familyOf(lags []lag) *dto.MetricFamily {
	if len(lags) == 0 {
		return nil
	}
	metrics := make([]*dto.Metric, len(lags))
	for i, l := range lags {
		metrics[i] = &dto.Metric{
			Label: []*dto.LabelPair{label("group", l.group), label("partition", strconv.Itoa(int(l.partition))), label("topic", l.topic)},
			Gauge: &dto.Gauge{Value: new(float64(l.records))},
		}
	}
	return &dto.MetricFamily{
		Name:   new(ns + "_consumer_lag_records"),
		Help:   new("Consumer lag: the partition's log end offset minus the group's committed offset; for a share group, the records still to be processed."),
		Type:   dto.MetricType_GAUGE.Enum(),
		Metric: metrics,
	}
}

func label(name, value string) *dto.LabelPair { return &dto.LabelPair{Name: &name, Value: &value} }
