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

// The server's limits for the size of a segment, in bytes. The maximum is its default.
const (
	minSegmentSize  = 1 << 20
	maxSegmentSize  = 1 << 30
	segmentSizeUnit = 512
)

// segmentsPerLimit is how many segments fit in a partition's share of a size limit. The
// server deletes only whole segments.
const segmentsPerLimit = 4

// createOptions returns a new topic's options, with keys from those that the server supports.
// A cluster of the release keeps sends across the restart of several nodes only for persisted topics.
func createOptions(s driver.TopicSettings, supported []string, replicated bool) (codec.Options, error) {
	limit := cmp.Or(s.MaxSize, driver.Unlimited)
	segmentSize := cmp.Or(s.SegmentSize, limit/uint64(max(s.Partitions, 1))/segmentsPerLimit)
	segmentSize = min(max(segmentSize, minSegmentSize), maxSegmentSize) / segmentSizeUnit * segmentSizeUnit
	options := retentionOptions(s.Retention, segmentSize).Uint64(codec.OptionSegmentSize, segmentSize)
	if s.Durability == driver.DurabilityBuffered {
		return options, nil
	}

	canSave := slices.Contains(supported, codec.OptionSaveAfter)
	if canSave {
		options = options.Uint32(codec.OptionSaveAfter, 1)
	}
	canPersist := slices.Contains(supported, codec.OptionDurability)
	switch {
	case canSave && s.Durability != driver.DurabilitySynced && (!replicated || !canPersist):
		return options, nil
	case canPersist:
		return options.Text(codec.OptionDurability, codec.Persisted), nil
	case canSave && slices.Contains(supported, codec.OptionFsync):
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
		Topic:       t.Topic,
		Durability:  durability(t.Storage, d.nodes.Replicated()),
		SegmentSize: t.Storage.SegmentSize,
		Replicas:    int16(min(t.Storage.Replicas, math.MaxInt16)),
		MinSize:     cmp.Or(t.Storage.SegmentSize, maxSegmentSize),
	}
}

func durability(s codec.Storage, replicated bool) driver.Durability {
	switch {
	case s.Persisted, s.SaveAfter == 1 && s.Fsync:
		return driver.DurabilitySynced
	case s.Release && replicated:
		return driver.DurabilityBuffered
	case s.SaveAfter == 1:
		return driver.DurabilityWritten
	case s.SaveAfter > 1:
		return driver.DurabilityBuffered
	}
	return driver.DurabilityUnknown
}
