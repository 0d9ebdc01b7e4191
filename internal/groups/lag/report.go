package lag

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/cluster"
)

// This file reports the ages of whole groups, for a client that has only their names.

const (
	// maxReported is the number of partitions after which a report adds no further group.
	maxReported = 5000
	// lookupTimeout limits the reading of a report's offsets, and again that of its bounds.
	lookupTimeout = 2 * time.Second
)

// Store is the part of a backend that a [Reporter] reads.
type Store interface {
	BoundsReader
	AllTopics(context.Context) ([]backend.Topic, error)
	FetchOffsets(context.Context, string, []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error)
}

// Reporter reports the ages of groups.
type Reporter struct {
	Ages   *Ages
	Store  Store
	Shares coordinator.SharePartitions // nil if share groups are off
}

// Access says what a client may describe.
type Access struct{ Group, Topic func(name string) bool }

// entry is a position in a report. A consumer group's bounds are unknown until readBounds.
type entry struct {
	Position
	group     int // the index among those asked for
	topic     string
	committed time.Time
	shared    bool
}

// Report returns the ages of the first groups, and of at least one if any is asked for. It omits what the client may
// not describe, and what cannot be read.
func (r *Reporter) Report(ctx context.Context, groups []Asked, may Access) ([][]PartitionAge, error) {
	topics, err := r.Store.AllTopics(ctx)
	if err != nil {
		return nil, err
	}
	names := make(map[uuid.UUID]string, len(topics))
	for i := range topics {
		names[topics[i].ID] = topics[i].Name
	}
	entries, covered := r.entries(ctx, groups, names, may)
	ages := r.Ages.Measure(ctx, Interactive, r.withBounds(ctx, entries))
	report := make([][]PartitionAge, covered)
	for i, e := range entries {
		report[e.group] = append(report[e.group], PartitionAge{e.topic, e.Partition.Index, ages[i], e.committed})
	}
	return report, nil
}

// entries returns the positions of the first groups, and the number of those groups.
func (r *Reporter) entries(ctx context.Context, groups []Asked, names map[uuid.UUID]string, may Access) (entries []entry, covered int) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	for i, g := range groups {
		if len(entries) >= maxReported {
			return entries, i
		}
		if !may.Group(string(g.Name)) {
			continue
		}
		found, err := r.entriesOf(ctx, g)
		if err != nil && ctx.Err() != nil {
			return entries, max(i, 1) // the client asks again, and that gives this group the whole time
		}
		for _, e := range found {
			e.group, e.topic = i, names[e.Partition.Topic]
			if e.topic != "" && may.Topic(e.topic) {
				entries = append(entries, e)
			}
		}
	}
	return entries, len(groups)
}

func (r *Reporter) entriesOf(ctx context.Context, g Asked) (entries []entry, _ error) {
	name := string(g.Name)
	if !g.Share {
		commits, err := r.Store.FetchOffsets(ctx, name, nil)
		for p, c := range commits {
			entries = append(entries, entry{Position: Position{Group: name, Partition: p, Offset: c.Offset}, committed: c.CommitTime})
		}
		return entries, err
	}
	if r.Shares == nil {
		return nil, nil
	}
	offsets, err := r.Shares.Offsets(ctx, name)
	for _, o := range offsets {
		entries = append(entries, entry{Position: SharePosition(name, o), shared: true})
	}
	return entries, err
}

// withBounds returns the position of each entry. It is unknown if the partition's bounds are.
func (r *Reporter) withBounds(ctx context.Context, entries []entry) []Position {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	bounds := map[backend.Partition]Bounds{}
	for _, e := range entries {
		if !e.shared {
			bounds[e.Partition] = Bounds{}
		}
	}
	partitions := slices.Collect(maps.Keys(bounds))
	for i, b := range AskBounds(ctx, cluster.GatewaysOf(r.Store), r.Store, partitions) {
		bounds[partitions[i]] = b
	}
	positions := make([]Position, len(entries))
	for i, e := range entries {
		switch b := bounds[e.Partition]; {
		case e.shared:
		case b.Err != nil:
			e.Offset = NoCommit
		default:
			e.Bounds = b.Bounds
		}
		positions[i] = e.Position
	}
	return positions
}

// SharePosition returns a share group's position in a partition.
func SharePosition(group string, o coordinator.ShareOffset) Position {
	p := Position{Group: group, Partition: backend.Partition{Topic: o.TopicID, Index: o.Partition}, Offset: NoCommit}
	if o.End >= 0 {
		p.Offset, p.End = o.FirstWaiting, o.End
	}
	return p
}
