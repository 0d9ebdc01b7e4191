// Package reset plans a reset of a group's offsets, for the command line and for the console. It
// does no I/O: its callers look up the partitions, and commit the plan.
package reset

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// Partition is a partition of a reset, and the group's position in it.
type Partition struct {
	Topic string
	Index int32
	// Committed is the group's offset, or a share group's start offset. It is negative if there is none.
	Committed  int64
	Start, End int64
	// AtTime is needed only if the target has a Time. It is the offset of the first record at or after
	// that time, or End if there is none.
	AtTime int64
}

// Step moves a group to the offset New.
type Step struct {
	Partition
	New int64
}

// Target is the position to reset to.
type Target struct {
	// Time is nil unless the target is a time.
	Time   *time.Time
	offset func(Partition) (int64, error)
}

// ToEarliest is the start of each partition.
func ToEarliest() Target { return ToOffset(0) }

// ToLatest is the end of each partition.
func ToLatest() Target { return ToOffset(math.MaxInt64) }

// ToOffset is the same offset in each partition.
func ToOffset(offset int64) Target {
	return Target{offset: func(Partition) (int64, error) { return offset, nil }}
}

// ToTime is the first record at or after a time.
func ToTime(at time.Time) Target {
	return Target{Time: &at, offset: func(p Partition) (int64, error) { return p.AtTime, nil }}
}

// ShiftBy is so many offsets after the committed one, or before it if they are negative.
func ShiftBy(offsets int64) Target {
	return Target{offset: func(p Partition) (int64, error) {
		if p.Committed < 0 {
			return 0, errors.New("the group has committed nothing that could be shifted")
		}
		return p.Committed + min(offsets, math.MaxInt64-p.Committed), nil
	}}
}

// Past skips the record at an offset, and the ones before it. It never moves a group back.
func Past(offset int64) Target {
	return Target{offset: func(p Partition) (int64, error) {
		switch {
		case offset < p.Start || offset >= p.End:
			return 0, fmt.Errorf("there is no record at offset %d", offset)
		case offset < p.Committed:
			return 0, fmt.Errorf("the group is already past offset %d", offset)
		}
		return offset + 1, nil
	}}
}

// Plan returns a step for each partition. Each new offset is within its partition's bounds.
func (t Target) Plan(partitions []Partition) ([]Step, error) {
	steps := make([]Step, len(partitions))
	for i, p := range partitions {
		offset, err := t.offset(p)
		if err != nil {
			return nil, fmt.Errorf("%s/%d: %w", p.Topic, p.Index, err)
		}
		steps[i] = Step{p, min(max(offset, p.Start), p.End)}
	}
	return steps, nil
}

// Offsets are the new offsets of a reset, by topic and partition.
type Offsets map[string]map[int32]int64

// Set adds the offset of a partition.
func (o Offsets) Set(topic string, index int32, offset int64) {
	if o[topic] == nil {
		o[topic] = map[int32]int64{}
	}
	o[topic][index] = offset
}
