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

// This file finds all groups of one side, and reads their offsets.
//
// ListGroups does not suffice to find them. A gateway with the default group coordinator omits the groups without
// members, although it keeps their offsets. So the group names are also read from the offsets topic.

// OffsetsTopic holds the committed offsets of a cluster.
const OffsetsTopic = "__consumer_offsets"

// lister finds the groups of one side. A caller first calls allGroups or list, and then offsets and hasMembers.
type lister struct {
	*cluster.Cluster

	// listedGroups is the response to the last ListGroups.
	listedGroups kadm.ListedGroups
	// whyIncomplete is why the side may have more groups than were found, or nil.
	whyIncomplete error

	groupsInTopic map[string]bool // the groups that were found in OffsetsTopic
	nextScan      cluster.Read    // the partition and the offset at which the next scan of OffsetsTopic continues
	scanEpoch     int32           // the leader epoch in which nextScan is valid
}

func newLister(side *cluster.Cluster) *lister {
	return &lister{Cluster: side, groupsInTopic: map[string]bool{}}
}

// allGroups returns the names of the groups that ListGroups returns, that OffsetsTopic has, or that the caller expects.
// A temporary failure makes the list incomplete. A lasting one to read OffsetsTopic, such as a denial, does not: it is
// only reported in the listing.
func (l *lister) allGroups(ctx context.Context, metadata cluster.Metadata, expected ...string) (listing GroupListing, _ error) {
	if err := l.list(ctx, metadata); err != nil {
		return listing, err
	}
	topic := metadata.Topics[OffsetsTopic]
	err := l.scanOffsetsTopic(ctx, topic)
	const noLeader = -1
	switch {
	case cluster.IsFatal(ctx, err):
		return listing, err
	case cluster.IsTemporary(err):
		l.markIncomplete(err)
	case err != nil:
		listing.OffsetsTopicErr = err
	case slices.Contains(topic.Leaders, noLeader): // no broker lists the groups of such a partition
		l.markIncomplete(fmt.Errorf("%s: %s: %w", l.Name, OffsetsTopic, kerr.LeaderNotAvailable))
	}
	listing.Names = union(l.listedGroups.Groups(), expected, slices.Collect(maps.Keys(l.groupsInTopic)))
	return listing, nil
}

// list calls ListGroups on the side's brokers. It returns only a fatal error. Any other, such as that of one unreachable
// broker, makes the list incomplete.
func (l *lister) list(ctx context.Context, metadata cluster.Metadata) error {
	l.listedGroups, l.whyIncomplete = l.ListGroups(ctx, metadata)
	if cluster.IsFatal(ctx, l.whyIncomplete) {
		return l.whyIncomplete
	}
	return nil
}

// markIncomplete records why the side may have more groups, unless there is a reason already.
func (l *lister) markIncomplete(reason error) { l.whyIncomplete = cmp.Or(l.whyIncomplete, reason) }

// scanOffsetsTopic reads the records that OffsetsTopic has gained since the last scan, and remembers their groups. It does
// so only if the topic has one partition, as a gateway's has. Kafka's topic has many and can be large, but Kafka lists
// all its groups anyway.
func (l *lister) scanOffsetsTopic(ctx context.Context, topic cluster.Topic) error {
	if topic.PartitionCount() != 1 {
		return nil
	}
	l.nextScan.Partition = topic.Partitions()[0]
	bounds, err := l.Bounds(ctx, topic.Partitions())
	if err != nil {
		return err
	}
	log := bounds[l.nextScan.Partition]
	outOfRange := l.nextScan.Offset < log.Start || l.nextScan.Offset > log.End
	mayBeTruncated := l.scanEpoch != log.LeaderEpoch // the offsets that were already read may have other records now
	if outOfRange || mayBeTruncated {
		l.nextScan.Offset = log.Start
		l.scanEpoch = log.LeaderEpoch
	}
	err = l.Scan(ctx, l.nextScan, log.End, cluster.Uncommitted, func(r *cluster.Record) bool {
		if group, ok := groupOfCommit(r.Key); ok {
			l.groupsInTopic[group] = true
		}
		return true
	})
	if err != nil {
		return err
	}
	l.nextScan.Offset = log.End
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

// union returns the names of all lists, sorted and each once.
func union(lists ...[]string) []string {
	names := slices.Concat(lists...)
	slices.Sort(names)
	return slices.Compact(names)
}

var errMembersUnknown = errors.New("it may not be described, so its members are unknown")

// offsets fetches the offsets of the named groups. types tells which of them are share groups. A group gets an
// error instead if it is unknown whether it has members, because a run must not commit for a group that is in use.
func (l *lister) offsets(ctx context.Context, names []string, types kadm.ListedGroups) (map[string]cluster.GroupOffsets, error) {
	result := map[string]cluster.GroupOffsets{}
	var toFetch []string
	for _, name := range names {
		if l.knowsMembers(name) {
			toFetch = append(toFetch, name)
		} else {
			result[name] = cluster.GroupOffsets{Err: cmp.Or(l.whyIncomplete, errMembersUnknown)}
		}
	}
	fetched, err := l.FetchOffsets(ctx, toFetch, types)
	maps.Copy(result, fetched)
	return result, err
}

// knowsMembers reports whether the last ListGroups tells if a group has members.
func (l *lister) knowsMembers(name string) bool {
	group, listed := l.listedGroups[name]
	if listed {
		return group.State != "" // before Kafka 2.6, the state is empty if the client may not describe the group
	}
	// The group has no members, unless its coordinator is a broker that has not responded.
	return l.whyIncomplete == nil
}

// hasMembers reports whether the last ListGroups has shown the group with members.
func (l *lister) hasMembers(name string) bool {
	groupState := l.listedGroups[name].State
	return groupState != "" && groupState != "Empty" && groupState != "Dead"
}
