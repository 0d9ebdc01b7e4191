package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Bounds are a partition's log start offset, last stable offset and log end offset.
type Bounds struct {
	Start, LastStable, End int64
	// LeaderEpoch is the leader epoch in which the log had these bounds. It is -1 before Kafka 2.1.
	LeaderEpoch int32
}

// Bounds returns the bounds of the partitions, and an error if any cannot be read. It omits a partition whose topic was
// deleted, without an error. It retries.
func (c *Cluster) Bounds(ctx context.Context, partitions []Partition) (map[Partition]Bounds, error) {
	bounds, failed, err := c.BoundsOrErrors(ctx, partitions)
	for _, p := range partitions {
		if err == nil && failed[p] != nil && !errors.Is(failed[p], ErrNoTopic) {
			err = fmt.Errorf("%s: %w", p, failed[p])
		}
	}
	return bounds, err
}

// BoundsOrErrors returns either the bounds or an error for each partition. err is a fatal error. It retries.
func (c *Cluster) BoundsOrErrors(ctx context.Context, partitions []Partition) (bounds map[Partition]Bounds, failed map[Partition]error, err error) {
	bounds, failed = make(map[Partition]Bounds, len(partitions)), map[Partition]error{}
	left := slices.Clone(partitions)
	err = c.Retry(ctx, func() (again error) {
		list := func(timestamp int64, isolation Isolation) []Listed {
			lookups := make([]Lookup, len(left))
			for i, p := range left {
				lookups[i] = Lookup{p, timestamp}
			}
			return c.ListOffsets(ctx, lookups, isolation)
		}
		starts := list(earliest, Uncommitted)
		ends, stables := starts, starts
		// If all have failed, further requests would only wait for their own timeouts, and delay the report of an outage.
		if slices.ContainsFunc(starts, func(l Listed) bool { return l.Err == nil }) {
			// The end is read before the last stable offset. In the other order, records that arrive in between would
			// look like an open transaction.
			ends, stables = list(latest, Uncommitted), list(latest, Committed)
		}
		var temporary []Partition
		for i, p := range left {
			err := cmp.Or(starts[i].Err, ends[i].Err, stables[i].Err)
			if err == nil && ends[i].Epoch != stables[i].Epoch {
				err = kerr.FencedLeaderEpoch
			}
			if err == nil {
				delete(failed, p)
				lastStable := stables[i].Offset
				end := max(lastStable, ends[i].Offset) // the last stable offset was read later, and may lie beyond the end
				bounds[p] = Bounds{Start: starts[i].Offset, LastStable: lastStable, End: end, LeaderEpoch: ends[i].Epoch}
				continue
			}
			failed[p] = c.named(err)
			if IsTemporary(err) && !errors.Is(err, ErrNoTopic) {
				temporary = append(temporary, p)
				again = fmt.Errorf("%s: %w", p, err)
			}
		}
		left = temporary
		return again
	})
	if IsFatal(ctx, err) {
		return nil, nil, err
	}
	return bounds, failed, ctx.Err()
}

// The special timestamps of a Lookup.
const (
	latest   = -1
	earliest = -2
	// MaxTimestamp finds the record with the largest timestamp. It finds nothing before Kafka 3.0.
	MaxTimestamp = -3

	maxTimestampSince = 7 // the version of ListOffsets
)

// Lookup asks for a partition's first record whose timestamp is at least the given one.
type Lookup struct {
	Partition
	Timestamp int64
}

// Listed is the outcome of a Lookup. Offset is -1 if there is no such record.
type Listed struct {
	Offset, Timestamp int64
	Epoch             int32
	Err               error
}

// ListOffsets makes the lookups, and returns their outcomes in the same order. No two may be for the same partition.
func (c *Cluster) ListOffsets(ctx context.Context, lookups []Lookup, isolation Isolation) []Listed {
	results, refs := make([]Listed, len(lookups)), make([]Ref, len(lookups))
	for i, l := range lookups {
		refs[i].Partition, results[i].Err = l.Partition, errOmitted
	}
	for leader, indexes := range c.route(ctx, refs, func(i int, err error) { results[i].Err = err }) {
		req, at := kmsg.NewPtrListOffsetsRequest(), map[Partition]int{}
		req.IsolationLevel = int8(isolation)
		for _, i := range indexes {
			l := lookups[i]
			if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != l.Topic {
				req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: l.Topic})
			}
			p, t := kmsg.NewListOffsetsRequestTopicPartition(), &req.Topics[len(req.Topics)-1]
			p.Partition, p.Timestamp = l.Index, l.Timestamp
			t.Partitions = append(t.Partitions, p)
			at[l.Partition] = i
		}
		resp, err := req.RequestWith(ctx, c.broker(leader))
		if err != nil {
			for _, i := range indexes {
				results[i].Err = err
			}
			continue
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if i, ok := at[Partition{t.Topic, p.Partition}]; ok {
					if lookups[i].Timestamp == MaxTimestamp && resp.Version < maxTimestampSince {
						p.Offset = -1
					}
					results[i] = Listed{p.Offset, p.Timestamp, p.LeaderEpoch, kerr.ErrorForCode(p.ErrorCode)}
				}
			}
		}
	}
	for i, r := range results {
		if r.Err != nil {
			delete(c.topics, refs[i].Topic)
		}
	}
	return results
}
