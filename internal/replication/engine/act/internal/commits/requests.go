package commits

import (
	"cmp"
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// This file has the requests that change commits on the target. Each change has been announced in the state topic.

// A sender uses one more client for every requestsPerClient requests, up to maxClients.
const requestsPerClient, maxClients = 8, 32

// sender sends requests in parallel over several clients, so that the target can store many commits with one fsync.
type sender struct {
	clusters *pair.Pair
	observer *observe.Observer
	clients  []*cluster.Cluster // of the target
}

// sendFunc sends the request with the index i.
type sendFunc func(ctx context.Context, target *cluster.Cluster, i int) error

// sendAll calls send for each index below count, and returns the error of each call. That can take long, so it goes
// through RunSlowRequests, which lets a mirroring run keep copying records meanwhile.
func (s *sender) sendAll(ctx context.Context, snapshot *observe.Snapshot, count int, send sendFunc) ([]error, error) {
	clientCount := min(1+count/requestsPerClient, maxClients)
	for len(s.clients) < clientCount {
		client, err := s.clusters.Clone(s.clusters.Target)
		if err != nil {
			return nil, err
		}
		s.clients = append(s.clients, client)
	}
	errs := make([]error, count)
	sendInParallel := func(ctx context.Context) error {
		var running sync.WaitGroup
		for first, client := range s.clients[:clientCount] {
			running.Go(func() {
				for i := first; i < count; i += clientCount {
					errs[i] = send(ctx, client, i)
				}
			})
		}
		running.Wait()
		return ctx.Err()
	}
	return errs, s.observer.RunSlowRequests(ctx, snapshot, sendInParallel)
}

// sendCommits commits a group's offsets as an admin tool does, without joining the group. The target refuses that while
// the group has members, so a group that has switched is safe.
//
// If the topics are mirrors, the request also identifies each by its topic ID and its config mirror.source. A topic
// loses that config when it is opened to producers, and the target then refuses a request that arrives late.
//
// sendCommits does not retry. The state topic is on the target too, so a crash of the target may have lost the
// announcement. The next sync therefore announces the commits again before it sends them.
func sendCommits(
	ctx context.Context, target *cluster.Cluster, snapshot *observe.Snapshot, group *observe.Group, commits []observe.Offset,
) error {
	offsets, mirrors := kadm.Offsets{}, map[string]cluster.Mirror{}
	for _, commit := range commits {
		topic := snapshot.Topic(commit.Partition.Topic)
		mirrors[topic.Name] = cluster.Mirror{ID: topic.Target.Value.ID, MirrorSource: topic.MirrorSource}
		offsets.Add(kadm.Offset{
			Topic:       commit.Partition.Topic,
			Partition:   commit.Partition.Index,
			At:          commit.Translated,
			LeaderEpoch: -1, // the source's leader epoch means nothing on the target
			Metadata:    commit.Source.Metadata,
		})
	}
	switch {
	case group.Share != nil:
		return copyShareGroup(ctx, target, group, offsets, mirrors)
	case snapshot.SameOffsets:
		return target.CommitToMirrors(ctx, group.Name, offsets, mirrors)
	default:
		committed, err := target.Admin.CommitOffsets(ctx, group.Name, offsets)
		return cmp.Or(err, committed.Error())
	}
}

// copyShareGroup sets the configs of a share group that the target lacks, and then its start offsets and windows,
// which take the place of commits. The target refuses the offsets while the group has members.
func copyShareGroup(
	ctx context.Context, target *cluster.Cluster, group *observe.Group,
	offsets kadm.Offsets, mirrors map[string]cluster.Mirror,
) error {
	if missing := group.Share.MissingConfigs; len(missing) > 0 {
		change := missing.ChangeToSet(kmsg.ConfigResourceTypeGroupConfig, group.Name)
		if err := target.AlterConfigs(ctx, change); err != nil {
			return cluster.WithPermissionHint(err, "ALTER_CONFIGS on the group")
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	return target.SetShareOffsets(ctx, group.Name, offsets, mirrors)
}

// sendDeletion deletes a commit from a mirror by committing the offset -1, which a gateway takes for a deletion.
// OffsetDelete would be unsafe: if it arrived late, it could delete an offset that the group has committed after
// switching. A late commit cannot, because the gateway refuses it once the topic is no longer a mirror.
//
// A share group has no commits, so its start offsets are deleted with their own request, which has the same protection.
func sendDeletion(ctx context.Context, target *cluster.Cluster, snapshot *observe.Snapshot, commit *observe.Commit) error {
	if commit.OfShareGroup {
		topic := snapshot.Topic(commit.Partition.Topic)
		return target.DeleteStartOffsets(ctx, commit.Group, topic.Name, topic.MirrorSource)
	}
	deletion := observe.Offset{Partition: commit.Partition, Translated: -1}
	return sendCommits(ctx, target, snapshot, &observe.Group{Name: commit.Group}, []observe.Offset{deletion})
}
