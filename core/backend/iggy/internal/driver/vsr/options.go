package vsr

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
)

// This file translates between the gateway's topic settings and the server's topic options: the size of segments, the
// retention and the durability.

// The server's limits for the size of a segment, in bytes. The maximum is its default.
const (
	minSegmentSize  = 1 << 20
	maxSegmentSize  = 1 << 30
	segmentSizeUnit = 512
)

// segmentsPerLimit is how many segments fit in a partition's share of a size limit. The
// server deletes only whole segments.
const segmentsPerLimit = 4

// needsPersisted reports whether a topic needs durability=persisted for its messages to survive a crash. Without that
// option, such a server does not recover even the messages that it has written to its segments. This holds for server
// 0.10, and for a cluster of the 0.9.0 release. release is false for the prereleases of 0.9.0, which lack the option.
func (d *Driver) needsPersisted(release bool) bool {
	return d.dialect == codec.V010 || release && d.nodes.Replicated()
}

// createOptions returns a new topic's options. supported lists the option keys that the server accepts, which differ
// between the 0.9.0 release and its prereleases.
func createOptions(s driver.TopicSettings, supported []string, needsPersisted bool) (codec.Options, error) {
	limit := cmp.Or(s.MaxSize, driver.Unlimited)
	// For example, a limit of 1 GiB for 8 partitions gives each partition 128 MiB, and so segments of 32 MiB.
	chosen := min(limit/uint64(max(s.Partitions, 1))/segmentsPerLimit, cmp.Or(s.MaxSegmentSize, maxSegmentSize))
	segmentSize := cmp.Or(s.SegmentSize, chosen)
	segmentSize = min(max(segmentSize, minSegmentSize), maxSegmentSize) / segmentSizeUnit * segmentSizeUnit
	options := retentionOptions(s.Retention, segmentSize).Uint64(codec.OptionSegmentSize, segmentSize)
	if s.SyncOffsets && slices.Contains(supported, codec.OptionOffsetDurability) {
		options = options.Text(codec.OptionOffsetDurability, codec.Persisted)
	}
	if s.Durability == driver.DurabilityBuffered {
		return options, nil
	}

	canSave := slices.Contains(supported, codec.OptionSaveAfter)
	if canSave {
		options = options.Uint32(codec.OptionSaveAfter, 1)
	}
	// With canSave, the server now writes each message at once. Syncing it needs one of two further options.
	switch {
	case canSave && s.Durability != driver.DurabilitySynced && !needsPersisted:
		return options, nil
	case slices.Contains(supported, codec.OptionDurability):
		return options.Text(codec.OptionDurability, codec.Persisted), nil
	case canSave && !needsPersisted && slices.Contains(supported, codec.OptionFsync):
		return options.True(codec.OptionFsync), nil
	}
	return nil, fmt.Errorf("%w: the Iggy server has no known topic option for durability, only %q", ierror.ErrFeatureUnavailable, supported)
}

// retentionOptions raises the size limit to minSize, below which the server rejects it.
func retentionOptions(r driver.Retention, minSize uint64) codec.Options {
	return codec.Options(nil).
		Uint64(codec.OptionExpiry, uint64(r.Expiry)).
		Uint64(codec.OptionMaxSize, max(cmp.Or(r.MaxSize, driver.Unlimited), minSize))
}

func (d *Driver) topicInfo(t codec.Topic) driver.TopicInfo {
	return driver.TopicInfo{
		Topic:           t.Topic,
		Durability:      durability(t.Storage, d.needsPersisted(t.Storage.Release)),
		UnsyncedOffsets: t.Storage.UnsyncedOffsets,
		SegmentSize:     t.Storage.SegmentSize,
		Replicas:        int16(min(t.Storage.Replicas, math.MaxInt16)),
		MinSize:         cmp.Or(t.Storage.SegmentSize, maxSegmentSize),
	}
}

// durability returns the guarantee that a topic's options give.
func durability(s codec.Storage, needsPersisted bool) driver.Durability {
	switch {
	case needsPersisted && !s.Persisted:
		return driver.DurabilityBuffered
	case s.Persisted, s.SaveAfter == 1 && s.Fsync:
		return driver.DurabilitySynced
	case s.SaveAfter == 1:
		return driver.DurabilityWritten
	case s.SaveAfter > 1:
		return driver.DurabilityBuffered
	}
	return driver.DurabilityUnknown
}
