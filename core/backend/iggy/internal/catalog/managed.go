package catalog

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/retention"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// A topic is managed if the gateway applies its cleanup.policy. It becomes so when the
// gateway creates it, or when a Kafka client sets one of cleanupConfigs. Other topics are
// left to Iggy, so that an upgrade or a first start hides no readable record.

var cleanupConfigs = []string{cleanupPolicy, retentionMs, retentionBytes, topicconfig.Rewrite}

// compactedSegmentSize is the segment size of a compacted topic or a mirror without segment.bytes.
// Disk space is freed by the segment, and Iggy's default is 1 GiB.
const compactedSegmentSize = 128 << 20

// alteration applies a client's change to a topic's overrides. It returns the new overrides,
// and whether the topic is managed afterwards.
func (t *Topic) alteration(change func(map[string]string) (map[string]string, error)) (overrides map[string]string, managed bool, err error) {
	present := t.Info.Overrides
	if overrides, err = change(present); err != nil || t.Managed && t.Retention.MaxSize != 0 {
		return overrides, t.Managed, err
	}
	// A config that is set to the value that it has shows only when it is missing beforehand.
	without := maps.Clone(present)
	for _, name := range cleanupConfigs {
		delete(without, name)
	}
	explicit, err := change(without)
	if err != nil {
		explicit = nil
	}
	managed = t.Managed || slices.ContainsFunc(cleanupConfigs, func(name string) bool {
		_, set := explicit[name]
		return set || overrides[name] != present[name]
	})
	if _, set := explicit[retentionBytes]; !set && t.Retention.MaxSize == 0 {
		// Iggy's "server default" shows as retention.bytes=0. As an override, that would hide
		// every record once the topic is managed.
		overrides = maps.Clone(overrides)
		delete(overrides, retentionBytes)
	}
	return overrides, managed, nil
}

// Limits returns the retention that the gateway applies to the topic.
func (t *Topic) Limits() retention.Limits {
	config := t.Info.Config
	switch {
	case !t.Managed || !config.Delete || config.MirrorSource != "":
		return retention.Limits{Ms: -1, Bytes: -1}
	case t.Retention.MaxSize == 0: // a native client has asked for the server's default
		return retention.Limits{Ms: config.RetentionMs, Bytes: -1}
	}
	return retention.Limits{Ms: config.RetentionMs, Bytes: config.RetentionBytes}
}

// DeletableSegmentSize returns the topic's segment size if the gateway may delete its
// segments, and 0 otherwise. Segments are deleted by count, which is not safe while the
// server's cleaner deletes them too.
func (c *Reader) DeletableSegmentSize(t *Topic) int64 {
	if !t.Managed || c.caps.Segments == nil || !Unlimited(t.Retention) {
		return 0
	}
	return signed(t.segmentSize)
}

// SegmentSize returns the size at which the server seals a segment, or 0 if it does not tell.
func (l Listing) SegmentSize() int64 { return signed(l.segmentSize) }

// Unlimited reports whether the server's cleaner leaves a topic alone.
func Unlimited(r driver.Retention) bool { return sameRetention(r, driver.KeepAll) }

// totals is what all partitions of a topic store together.
type totals struct{ messages, bytes int64 }

// latestTotals holds the totals of the last refresh. They change too often to replace the Topic.
type latestTotals = atomic.Pointer[totals]

// Totals returns the messages and bytes that Iggy stores of the topic, as of the last refresh.
func (t *Topic) Totals() (messages, bytes int64) {
	if latest := t.totals.Load(); latest != nil {
		return latest.messages, latest.bytes
	}
	return 0, 0
}

// Usage asks the server what it stores of each partition.
func (c *Reader) Usage(ctx context.Context, t *Topic) ([]retention.Usage, error) {
	details, err := c.details(ctx, t)
	if err != nil {
		return nil, err
	}
	usage := make([]retention.Usage, t.Info.Partitions)
	for _, p := range details.Partitions {
		if int64(p.Id) < int64(len(usage)) && p.MessagesCount > 0 {
			usage[p.Id] = retention.Usage{End: signed(p.CurrentOffset + 1), Messages: signed(p.MessagesCount), Bytes: signed(p.SizeBytes)}
		}
	}
	return usage, nil
}

func signed(n uint64) int64 { return int64(min(n, math.MaxInt64)) }
