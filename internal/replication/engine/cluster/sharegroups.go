package cluster

import (
	"cmp"
	"context"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// This file reads and sets the start offsets of share groups, in the form of committed offsets.
//
// A gateway also exchanges a partition's window, which says which records beyond the start offset are finished. The window
// takes the place of a commit's metadata, so it waits, and is compared and copied, together with its start offset. The
// metadata is empty if no record beyond the start offset has been acknowledged.

// ShareProgress is what a cluster reports of a share group beside its start offsets.
type ShareProgress struct {
	// KnowsWindows is false for Kafka and for older gateways.
	KnowsWindows bool
	// HasWindow has the partitions whose windows the cluster has reported.
	HasWindow map[Partition]bool
	// Lags are -1 where they are unknown.
	Lags map[Partition]int64
}

// StartOffsets returns a share group's start offsets.
func (c *Cluster) StartOffsets(ctx context.Context, name string) (kadm.OffsetResponses, error) {
	offsets, _, err := c.shareOffsets(ctx, name)
	return offsets, err
}

func (c *Cluster) shareOffsets(ctx context.Context, name string) (kadm.OffsetResponses, ShareProgress, error) {
	offsets, progress := kadm.OffsetResponses{}, ShareProgress{HasWindow: map[Partition]bool{}, Lags: map[Partition]int64{}}
	req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: name}}}
	failedjobs.DetailsTag.Set(&req.Groups[0].UnknownTags, failedjobs.Details{Windows: true})
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return offsets, progress, err
	}
	if len(resp.Groups) != 1 {
		return offsets, progress, errOmitted
	}
	group := &resp.Groups[0]
	details, err := failedjobs.DetailsTag.In(&group.UnknownTags)
	progress.KnowsWindows = details != nil
	for _, t := range group.Topics {
		for _, p := range t.Partitions {
			offset := kadm.Offset{Topic: t.Topic, Partition: p.Partition, At: p.StartOffset, LeaderEpoch: -1}
			window, windowErr := failedjobs.WindowTag.In(&p.UnknownTags)
			if window != nil && len(*window) > len(binary.AppendVarint(nil, p.StartOffset)) { // it begins with that
				offset.Metadata = string(*window)
			}
			offsets.Add(kadm.OffsetResponse{Offset: offset, Err: cmp.Or(kerr.ErrorForCode(p.ErrorCode), windowErr)})
			partition := Partition{Topic: t.Topic, Index: p.Partition}
			progress.HasWindow[partition], progress.Lags[partition] = window != nil, p.Lag
		}
	}
	return offsets, progress, cmp.Or(kerr.ErrorForCode(group.ErrorCode), err)
}

// SetShareOffsets sets a share group's start offsets and windows. The target refuses those of a mirror that has been
// promoted.
func (c *Cluster) SetShareOffsets(ctx context.Context, group string, offsets kadm.Offsets, mirrors map[string]Mirror) error {
	req := kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	size := 0
	for _, o := range offsets.Sorted() {
		if size > maxWindowBytes {
			if err := c.alterShareOffsets(ctx, &req); err != nil {
				return err
			}
			req.Topics, size = nil, 0
		}
		if len(req.Topics) == 0 || req.Topics[len(req.Topics)-1].Topic != o.Topic {
			t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: o.Topic}
			mirror.Mark(&t.UnknownTags, mirrors[o.Topic].MirrorSource)
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: o.Partition, StartOffset: o.At}
		if o.Metadata != "" {
			failedjobs.WindowTag.Set(&p.UnknownTags, []byte(o.Metadata))
			size += len(o.Metadata)
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	return c.alterShareOffsets(ctx, &req)
}

// maxWindowBytes is the size of the windows from which another request begins. They take far more memory in the target.
const maxWindowBytes = 128 << 10

func (c *Cluster) alterShareOffsets(ctx context.Context, req *kmsg.AlterShareGroupOffsetsRequest) error {
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(resp.ErrorCode)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}
