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

// This file finds all groups of one side, including those that ListGroups omits. groupReader (groups.go) has a lister
// for each side. It calls allGroups or list to get the names, and then offsets.

// OffsetsTopic holds the committed offsets of a cluster.
const OffsetsTopic = "__consumer_offsets"

// lister finds the groups of one side, and reads their offsets.
//
// ListGroups does not suffice for that. A gateway with the default group coordinator, memory, omits the groups without
// members, although it keeps their offsets. So the lister also reads the group names in OffsetsTopic.
type lister struct {
	*cluster.Cluster

	// listedGroups is the response to the last ListGroups.
	listedGroups kadm.ListedGroups
	// whyIncomplete is why the side may have more groups than were found, or nil.
	whyIncomplete error

	scanned  map[string]bool // the groups that were found in OffsetsTopic
	nextScan cluster.Read    // where the next scan of OffsetsTopic continues
	epoch    int32           // the leader epoch in which nextScan is valid
}

func newLister(c *cluster.Cluster) *lister { return &lister{Cluster: c, scanned: map[string]bool{}} }

// list calls ListGroups on the brokers in the side's metadata m, and stores the response in l.listedGroups. It returns
// only a fatal error. Any other, such as that of one unreachable broker, goes to l.whyIncomplete.
func (l *lister) list(ctx context.Context, m cluster.Metadata) error {
	l.listedGroups, l.whyIncomplete = l.ListGroups(ctx, m)
	if cluster.IsFatal(ctx, l.whyIncomplete) {
		return l.whyIncomplete
	}
	return nil
}

// markIncomplete records why the side may have more groups, unless there is a reason already.
func (l *lister) markIncomplete(reason error) { l.whyIncomplete = cmp.Or(l.whyIncomplete, reason) }

// allGroups returns the names of the groups that ListGroups returns, that OffsetsTopic has, or that the caller expects.
// If OffsetsTopic cannot be read for a lasting reason, such as a denial, found.OffsetsTopicErr says why, and the list
// still counts as complete.
func (l *lister) allGroups(ctx context.Context, m cluster.Metadata, expected ...string) (found GroupListing, err error) {
	if err := l.list(ctx, m); err != nil {
		return found, err
	}
	topic := m.Topics[OffsetsTopic]
	err = l.scan(ctx, topic)
	switch {
	case cluster.IsFatal(ctx, err):
		return found, err
	case cluster.IsTemporary(err):
		l.markIncomplete(err)
	case err != nil:
		found.OffsetsTopicErr = err
	case slices.Contains(topic.Leaders, -1): // a partition has no leader, so no broker lists its groups
		l.markIncomplete(fmt.Errorf("%s: %s: %w", l.Name, OffsetsTopic, kerr.LeaderNotAvailable)) // l.Name is "source" or "target"
	}
	found.Names = union(l.listedGroups.Groups(), expected, slices.Collect(maps.Keys(l.scanned)))
	return found, nil
}

// union returns the names of all lists in order, each once.
func union(lists ...[]string) []string {
	names := slices.Concat(lists...)
	slices.Sort(names)
	return slices.Compact(names)
}

// scan reads the records that OffsetsTopic has gained since the last scan, and adds their groups to l.scanned. It does
// so only if the topic has one partition, as a gateway's has. Kafka's topic has many and can be large, but Kafka lists
// all its groups anyway.
func (l *lister) scan(ctx context.Context, topic cluster.Topic) error {
	if topic.PartitionCount() != 1 {
		return nil
	}
	l.nextScan.Partition = topic.Partitions()[0]
	bounds, err := l.Bounds(ctx, topic.Partitions())
	if err != nil {
		return err
	}
	b := bounds[l.nextScan.Partition]
	// Start over if the position is no longer in the log. Do so after a new leader epoch too, because the log may have
	// been truncated, and may now have other records at the offsets that were already read.
	if l.nextScan.Offset < b.Start || l.nextScan.Offset > b.End || l.epoch != b.LeaderEpoch {
		l.nextScan.Offset, l.epoch = b.Start, b.LeaderEpoch
	}
	err = l.Scan(ctx, l.nextScan, b.End, cluster.Uncommitted, func(r *cluster.Record) bool {
		if group, ok := groupOfCommit(r.Key); ok {
			l.scanned[group] = true
		}
		return true
	})
	if err != nil {
		return err
	}
	l.nextScan.Offset = b.End
	return nil
}

// groupOfCommit returns the group in a record key of OffsetsTopic. A key begins with its version, and only
// versions 0 and 1 are committed offsets.
func groupOfCommit(recordKey []byte) (group string, ok bool) {
	if len(recordKey) < 2 || binary.BigEndian.Uint16(recordKey) > 1 {
		return "", false
	}
	var key kmsg.OffsetCommitKey
	if err := key.ReadFrom(recordKey); err != nil {
		return "", false
	}
	return key.Group, true
}

// errNoState is the error for a group that ListGroups returns without saying whether it is Stable, Empty and so on. In
// this file, "state" means that state of a group, and has nothing to do with the state topic.
var errNoState = errors.New("it may not be described, so its members are unknown")

// offsets fetches the offsets of the named groups. kinds tells which of them are share groups.
//
// If it is unknown whether a group has members, the group gets an error, and no request is sent for it. That is so if
// ListGroups has returned it without a state. It is also so if an incomplete list omits it, because its coordinator may
// be the very broker that has not responded.
func (l *lister) offsets(ctx context.Context, names []string, kinds kadm.ListedGroups) (map[string]cluster.GroupOffsets, error) {
	result := map[string]cluster.GroupOffsets{}
	var asked []string
	for _, name := range names {
		g, listed := l.listedGroups[name]
		mayBeOmitted := !listed && l.whyIncomplete != nil
		stateHidden := listed && g.State == ""
		if mayBeOmitted || stateHidden {
			result[name] = cluster.GroupOffsets{Err: cmp.Or(l.whyIncomplete, errNoState)}
		} else {
			asked = append(asked, name)
		}
	}
	fetched, err := l.FetchOffsets(ctx, asked, kinds)
	maps.Copy(result, fetched)
	return result, err
}

// hasMembers reports whether the last ListGroups has shown the group with members.
func (l *lister) hasMembers(name string) bool {
	state := l.listedGroups[name].State
	return state != "" && state != "Empty" && state != "Dead"
}
