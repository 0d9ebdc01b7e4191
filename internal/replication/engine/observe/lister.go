package observe

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// OffsetsTopic holds the committed offsets of a cluster.
const OffsetsTopic = "__consumer_offsets"

// lister finds the groups of one side, and reads their offsets.
type lister struct {
	*cluster.Cluster

	// The outcome of the last list.
	listed kadm.ListedGroups
	// incomplete is why the side may have more groups.
	incomplete error

	scanned  map[string]bool // the groups in OffsetsTopic
	position cluster.Read    // in OffsetsTopic
	epoch    int32           // of position
}

func newLister(c *cluster.Cluster) *lister { return &lister{Cluster: c, scanned: map[string]bool{}} }

func (l *lister) list(ctx context.Context, m cluster.Metadata) error {
	if l.listed, l.incomplete = l.ListGroups(ctx, m); cluster.Fatal(ctx, l.incomplete) {
		return l.incomplete
	}
	return nil
}

// all lists the groups, and returns their names together with some others.
func (l *lister) all(ctx context.Context, m cluster.Metadata, others ...string) (found Listing, err error) {
	if err := l.list(ctx, m); err != nil {
		return found, err
	}
	topic := m.Topics[OffsetsTopic]
	switch err := l.scan(ctx, topic); {
	case cluster.Fatal(ctx, err):
		return found, err
	case cluster.Temporary(err):
		l.incomplete = cmp.Or(l.incomplete, err)
	case err != nil:
		found.Unscanned = err
	case slices.Contains(topic.Leaders, -1): // no broker lists the groups of that partition
		l.incomplete = cmp.Or(l.incomplete, fmt.Errorf("%s: %s: %w", l.Name, OffsetsTopic, kerr.LeaderNotAvailable))
	}
	found.Names = slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Concat(l.listed.Groups(), others), maps.Keys(l.scanned)))))
	return found, nil
}

// scan finds the groups that a gateway with the memory coordinator does not list. Its OffsetsTopic
// has one partition. Kafka's has many and can be large, but Kafka lists all groups.
func (l *lister) scan(ctx context.Context, topic cluster.Topic) error {
	if len(topic.Leaders) != 1 {
		return nil
	}
	l.position.Partition = topic.Partitions()[0]
	bounds, err := l.Bounds(ctx, topic.Partitions())
	if err != nil {
		return err
	}
	b := bounds[l.position.Partition]
	// After a change of the epoch, other records may have the offsets that were read.
	if l.position.Offset < b.Start || l.position.Offset > b.End || l.epoch != b.Epoch {
		l.position.Offset, l.epoch = b.Start, b.Epoch
	}
	if err := l.Scan(ctx, l.position, b.End, cluster.Uncommitted, func(r *cluster.Record) bool {
		var key kmsg.OffsetCommitKey
		if len(r.Key) >= 2 && binary.BigEndian.Uint16(r.Key) <= 1 && key.ReadFrom(r.Key) == nil {
			l.scanned[key.Group] = true
		}
		return true
	}); err != nil {
		return err
	}
	l.position.Offset = b.End
	return nil
}

var errNoState = errors.New("it may not be described, so its members are unknown")

// offsets returns the offsets of groups, of which those in shares are share groups. It does not ask
// for a group that an incomplete list omits, because its members are unknown, and its coordinator
// may be the broker that does not respond.
func (l *lister) offsets(ctx context.Context, names []string, shares kadm.ListedGroups) (map[string]cluster.GroupOffsets, error) {
	unknown := map[string]cluster.GroupOffsets{}
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		if g, listed := l.listed[name]; !listed && l.incomplete != nil || listed && g.State == "" {
			unknown[name] = cluster.GroupOffsets{Err: cmp.Or(l.incomplete, errNoState)}
		}
		return unknown[name].Err != nil
	})
	all, err := l.FetchOffsets(ctx, names, shares)
	maps.Copy(unknown, all)
	return unknown, err
}

func (l *lister) hasMembers(name string) bool {
	state := l.listed[name].State
	return state != "" && state != "Empty" && state != "Dead"
}
