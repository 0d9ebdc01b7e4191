package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/groupapi"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
)

// findShareGroup returns a share group (KIP-932), or nil for any other group.
func findShareGroup(ctx context.Context, admin adminClient, name string) (*kadm.DescribedShareGroup, error) {
	if !supportsAPI(ctx, admin, kmsg.ShareGroupDescribe) {
		return nil, nil
	}
	described, err := admin.DescribeShareGroups(ctx, name)
	if err != nil {
		return nil, err
	}
	g := described[name]
	if meansOtherGroupType(g.Err) {
		return nil, nil
	}
	return &g, g.Err
}

// describeShareGroup describes a share group, and returns nil for a group of any other type. A
// share group has no committed offsets, so its start offset in each partition is shown instead.
func describeShareGroup(ctx context.Context, admin adminClient, name string) (*groupDetails, error) {
	g, err := findShareGroup(ctx, admin, name)
	if g == nil || err != nil {
		return nil, err
	}
	details := newGroupDetails(name)
	details.State, details.ProtocolType, details.Protocol, details.Type, details.Epoch = g.GroupState, "share", g.Assignor, "share", g.GroupEpoch
	offsets, err := shareOffsets(ctx, admin, name)
	if err != nil {
		return nil, err
	}
	partitions := kadm.TopicsSet{}
	for topic, byPartition := range offsets {
		partitions.Add(topic, slices.Collect(maps.Keys(byPartition))...)
	}
	for _, m := range g.Members {
		details.addMember(memberRow{Member: m.MemberID, Client: m.ClientID, Host: m.ClientHost}, m.Assignment)
		partitions.Merge(m.Assignment)
	}
	details.reads.Subscribe(partitions.Topics()...)
	var failed failedjobs.Counts
	for _, topic := range partitions.Sorted() {
		for _, p := range topic.Partitions {
			row := lagRow{Topic: topic.Topic, Partition: p, Committed: -1, Lag: -1}
			if o, ok := offsets[topic.Topic][p]; o.Err != nil {
				row.setError(o.Err)
				failed.OpenLetters = -1
			} else if ok {
				row.Committed, row.Lag, row.Kept = o.StartOffset, o.Lag, o.failed.Kept
				failed = failed.Plus(o.failed)
			}
			details.Offsets = append(details.Offsets, row)
		}
	}
	details.Kept, details.OpenLetters = failed.Kept, failed.OpenLetters
	return details, nil
}

// failedCounts are the numbers of a share group's failed jobs. Each is −1 if it is unknown.
type failedCounts struct {
	Kept        int64 `json:"kept"`
	OpenLetters int64 `json:"open_letters"`
}

var unknownFailures = failedCounts{-1, -1}

// shareOffset is a share group's position in a partition.
type shareOffset struct {
	kadm.ShareOffset
	failed failedjobs.Counts
}

// failedIn returns the failed jobs in a partition. Kafka and older gateways do not count open dead letters.
func failedIn(p *kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition) failedjobs.Counts {
	counts, err := failedjobs.CountsTag.In(&p.UnknownTags)
	if err != nil || counts == nil {
		return failedjobs.Counts{Kept: groupapi.KeptIn(p), OpenLetters: -1}
	}
	return *counts
}

// shareOffsets returns a share group's positions by topic and partition. It bypasses kadm, which drops tagged fields.
func shareOffsets(ctx context.Context, admin adminClient, group string) (map[string]map[int32]shareOffset, error) {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}
	failedjobs.DetailsTag.Set(&req.Groups[0].UnknownTags, failedjobs.Details{Counts: true})
	resp, err := req.RequestWith(ctx, admin.kgoClient)
	if err != nil {
		return nil, err
	}
	offsets := map[string]map[int32]shareOffset{}
	for _, g := range resp.Groups {
		if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
			return nil, err
		}
		for _, t := range g.Topics {
			offsets[t.Topic] = map[int32]shareOffset{}
			for _, p := range t.Partitions {
				o := kadm.ShareOffset{Topic: t.Topic, Partition: p.Partition, StartOffset: p.StartOffset, Lag: p.Lag, Err: kerr.ErrorForCode(p.ErrorCode)}
				offsets[t.Topic][p.Partition] = shareOffset{o, failedIn(&p)}
			}
		}
	}
	return offsets, nil
}

// storedOffsets are the offsets under one group ID. With the memory coordinator, a consumer group can take
// the ID of a stopped share group, and the ID then has both kinds.
type storedOffsets struct {
	committed kadm.OffsetResponses
	starts    kadm.OffsetResponses // nil unless there is a share group
}

func (s storedOffsets) isShare() bool { return s.starts != nil }

func (s storedOffsets) hasBothKinds() bool { return s.isShare() && len(s.committed) > 0 }

// of returns the start offsets if share is set, and otherwise the committed offsets.
func (s storedOffsets) of(share bool) kadm.OffsetResponses {
	if share {
		return s.starts
	}
	return s.committed
}

// warnOfOthers warns if the ID has other offsets than those of s.of(share).
func (s storedOffsets) warnOfOthers(to io.Writer, share bool) {
	switch {
	case !s.hasBothKinds():
	case share:
		fmt.Fprintln(to, "kafka-gateway: warning: this ID also has a consumer group's committed offsets, which stay as they are")
	default:
		fmt.Fprintln(to, "kafka-gateway: warning: this ID also has a share group's start offsets, which stay as they are; --share selects those")
	}
}

// hiddenCommitsWarning names the share groups whose IDs also have committed offsets, or returns "".
func hiddenCommitsWarning(ctx context.Context, admin adminClient, groups groupDetailsList) (string, error) {
	committed, errs := make([]kadm.OffsetResponses, len(groups)), make([]error, len(groups))
	inParallel(len(groups), func(i int) {
		if groups[i].Type == "share" {
			committed[i], errs[i] = admin.FetchOffsets(ctx, groups[i].Group)
		}
	})
	var names []string
	var failures error
	for i, g := range groups {
		if errs[i] != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", g.Group, simplifyError(errs[i])))
		} else if len(committed[i]) > 0 {
			names = append(names, g.Group)
		}
	}
	if len(names) == 0 {
		return "", failures
	}
	return fmt.Sprintf("each of these IDs also has a consumer group's committed offsets, whose lag is not shown: %q", names), failures
}

// groupOffsets returns a group's committed offsets, and its start offsets if it is a share group.
func groupOffsets(ctx context.Context, admin adminClient, group string) (stored storedOffsets, err error) {
	stored.committed, err = admin.FetchOffsets(ctx, group)
	if err != nil {
		return stored, err
	}
	if g, err := findShareGroup(ctx, admin, group); g == nil || err != nil {
		return stored, err
	}
	offsets, err := shareOffsets(ctx, admin, group)
	if err != nil {
		return stored, err
	}
	stored.starts = kadm.OffsetResponses{}
	for _, partitions := range offsets {
		for _, o := range partitions {
			if o.Err != nil {
				return stored, fmt.Errorf("%s/%d: %w", o.Topic, o.Partition, simplifyError(o.Err))
			}
			stored.starts.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.StartOffset}})
		}
	}
	return stored, nil
}

// alterShareOffsets carries out "groups reset" for a share group, by setting its start offsets.
func alterShareOffsets(ctx context.Context, admin adminClient, group string, plan resetRows) error {
	responses, err := admin.AlterShareGroupOffsets(ctx, group, plan.offsets())
	if errors.Is(err, kerr.NonEmptyGroup) {
		return hasMembersError(group)
	} else if err != nil {
		return err
	}
	return plan.markDone(func(row resetRow) (bool, error) {
		err, ok := responses[row.Topic][row.Partition]
		return ok, err
	})
}

// forgetShareOffsets carries out "groups forget" for a share group. It deletes the group's offsets
// for all partitions of the topics.
func forgetShareOffsets(ctx context.Context, admin adminClient, group string, topics []string) (result, error) {
	responses, err := admin.DeleteShareGroupOffsets(ctx, group, topics...)
	if errors.Is(err, kerr.NonEmptyGroup) {
		return nil, hasMembersError(group)
	} else if err != nil {
		return nil, err
	}
	var report changeReport
	for _, topic := range slices.Sorted(maps.Keys(responses)) {
		err := responses[topic]
		if errors.Is(err, kerr.NonEmptyGroup) { // members fail the whole request
			err = errFailedJobs
		}
		report.add(topic, "forgotten", err)
	}
	return report.resultAndErrors()
}
