package coordinators

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/fullness"
)

// This file tells the durable coordinator how much space committed offsets take, and whose they are.

// offsetBytes is about the size of a stored offset without its group's ID and its metadata.
const offsetBytes = 48

// MeasureOffsets implements fullness.OffsetMeter. A backend without that capability has no limit to fill.
func (s *groupStore) MeasureOffsets(ctx context.Context) (fullness.OffsetSpace, error) {
	if meter, ok := backend.As[fullness.OffsetMeter](s.backend); ok {
		return meter.MeasureOffsets(ctx)
	}
	return fullness.OffsetSpace{}, nil
}

// MeasureGroup returns the approximate size of a group's offsets, and the time of its last commit.
func (s *groupStore) MeasureGroup(ctx context.Context, group string) (bytes int64, lastCommit time.Time, _ error) {
	offsets, err := s.backend.FetchOffsets(ctx, group, nil)
	for _, o := range offsets {
		bytes += int64(offsetBytes + len(group) + len(o.Metadata))
		if o.CommitTime.After(lastCommit) {
			lastCommit = o.CommitTime
		}
	}
	return bytes, lastCommit, err
}
