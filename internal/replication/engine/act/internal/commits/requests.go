package commits

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file sends the commits of one group to the target. Copier.write and Copier.remove call commit after they have
// announced the change in the state topic.

// commit commits a group's due offsets as an admin tool does, without joining the group. The target refuses that while
// the group has members, so a group that has switched is safe.
//
// If the topics are mirrors, the request also identifies each mirror. The target refuses it if a topic is no longer
// that mirror, so a late request changes nothing after the topic was opened to producers.
//
// commit does not retry. A target that was down may have lost the announcement, so the next sync must announce the
// commit again first.
func commit(ctx context.Context, target *cluster.Cluster, s *observe.Snapshot, g *observe.Group, due []observe.Offset) error {
	offsets, mirrors := kadm.Offsets{}, map[string]cluster.Mirror{}
	for _, o := range due {
		t := s.Topic(o.Partition.Topic)
		// A mirror is identified by its topic ID and by its config mirror.source. A topic loses that config when it is
		// opened to producers.
		mirrors[t.Name] = cluster.Mirror{ID: t.Target.Value.ID, MirrorSource: t.MirrorSource}
		// The source's leader epoch means nothing on the target.
		offsets.Add(kadm.Offset{Topic: o.Partition.Topic, Partition: o.Partition.Index, At: o.Translated, LeaderEpoch: -1, Metadata: o.Source.Metadata})
	}
	switch {
	case g.Share != nil:
		return copyShareGroup(ctx, target, g, offsets, mirrors)
	case s.SameOffsets:
		return target.CommitToMirrors(ctx, g.Name, offsets, mirrors)
	default:
		committed, err := target.Admin.CommitOffsets(ctx, g.Name, offsets)
		return cmp.Or(err, committed.Error())
	}
}

// copyShareGroup sets the configs of a share group that the target lacks, and then its start offsets, which take the
// place of commits. The target refuses the offsets while the group has members.
func copyShareGroup(ctx context.Context, target *cluster.Cluster, g *observe.Group, offsets kadm.Offsets, mirrors map[string]cluster.Mirror) error {
	if missingConfigs := g.Share.MissingConfigs; len(missingConfigs) > 0 {
		if err := target.AlterConfigs(ctx, missingConfigs.ChangeToSet(kmsg.ConfigResourceTypeGroupConfig, g.Name)); err != nil {
			return cluster.WithPermissionHint(err, "ALTER_CONFIGS on the group")
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	return target.SetStartOffsets(ctx, g.Name, offsets, mirrors)
}
