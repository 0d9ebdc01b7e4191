package cluster

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// EpochLookup asks at which offset a leader epoch ends in a partition, as a Kafka follower does to find a truncation.
type EpochLookup struct {
	Ref
	Epoch int32

	// End and Err are the outcome. End is -1 if the leader does not know it.
	End int64
	Err error
}

// LookUpEpochEnds sets End and Err in each lookup. No two lookups may be for the same partition. It retries those that
// fail with a temporary error. If a broker is too old for the request, End is -1 and Err is nil.
func (c *Cluster) LookUpEpochEnds(ctx context.Context, lookups []*EpochLookup) {
	left := slices.Clone(lookups)
	err := c.Retry(ctx, func() error {
		c.askLeadersForEpochEnds(ctx, left)
		left = slices.DeleteFunc(left, func(l *EpochLookup) bool { return !IsTemporary(l.Err) })
		if len(left) > 0 {
			return left[0].Err
		}
		return nil
	})
	if IsFatal(ctx, err) {
		for _, l := range left {
			l.Err = err
		}
	}
	for _, l := range lookups {
		if Unsupported(l.Err) {
			l.End, l.Err = -1, nil
		} else if l.Err != nil {
			l.Err = c.named(l.Err)
		}
	}
}

// askLeadersForEpochEnds makes one attempt, with one request to each leader.
func (c *Cluster) askLeadersForEpochEnds(ctx context.Context, lookups []*EpochLookup) {
	refs := make([]Ref, len(lookups))
	for i, l := range lookups {
		refs[i] = l.Ref
		l.Err = errOmitted
		delete(c.topics, l.Topic) // a caller asks after a new epoch, so the cached leader may be outdated
	}
	for leader, indexes := range c.route(ctx, refs, func(i int, err error) { lookups[i].Err = err }) {
		req, asked := kmsg.NewPtrOffsetForLeaderEpochRequest(), map[Partition]*EpochLookup{}
		req.ReplicaID = -1
		for _, i := range indexes {
			l := lookups[i]
			if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != l.Topic {
				req.Topics = append(req.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: l.Topic})
			}
			p, t := kmsg.NewOffsetForLeaderEpochRequestTopicPartition(), &req.Topics[len(req.Topics)-1]
			p.Partition, p.LeaderEpoch = l.Index, l.Epoch
			t.Partitions = append(t.Partitions, p)
			asked[l.Partition] = l
		}
		resp, err := req.RequestWith(ctx, c.broker(leader))
		if err != nil {
			for _, l := range asked {
				l.Err = err
			}
			continue
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if l := asked[Partition{t.Topic, p.Partition}]; l != nil {
					l.End, l.Err = p.EndOffset, kerr.ErrorForCode(p.ErrorCode)
				}
			}
		}
	}
}
