package cluster

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// ImportOptions are the options that a client needs for Import.
func ImportOptions() []kgo.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(mirror.ImportKey, mirror.ImportVersion)
	return []kgo.Opt{kgo.MaxVersions(versions), kgo.SoftwareNameAndVersion(mirror.Software, "1")}
}

// Import appends batches to one partition of a mirror, and raises its log start offset to NewLogStart. The target
// refuses it unless the topic's mirror.source is MirrorSource, and the log ends at ExpectedEnd. [mirror.Import] has the
// details.
type Import struct {
	Ref
	MirrorSource             string
	ExpectedEnd, NewLogStart int64
	SourceEpoch              int32
	Batches                  []byte
	Backdate                 bool
}

// Imported is the outcome of an Import. It has the mirror's bounds if Err is nil or OffsetOutOfRange.
type Imported struct {
	Start, End int64
	Err        error
}

// Import sends the imports, and returns their outcomes in the same order. No two may be for the same partition.
func (c *Cluster) Import(ctx context.Context, imports []Import) []Imported {
	results, refs := make([]Imported, len(imports)), make([]Ref, len(imports))
	for i, in := range imports {
		refs[i] = in.Ref
	}
	for leader, indexes := range c.route(ctx, refs, func(i int, err error) { results[i].Err = err }) {
		var req mirror.ImportRequest
		for _, i := range indexes {
			in := imports[i]
			req.Partitions = append(req.Partitions, mirror.Import{
				TopicID: in.ID, Partition: in.Index, Source: in.MirrorSource, ExpectedEnd: in.ExpectedEnd, LogStart: in.NewLogStart,
				SourceEpoch: in.SourceEpoch, Batches: in.Batches, Backdate: in.Backdate,
			})
		}
		resp, err := req.RequestWith(ctx, c.broker(leader))
		if err == nil && len(resp.Partitions) != len(indexes) {
			err = errOmitted
		}
		for n, i := range indexes {
			results[i].Err = err
			if err == nil {
				p := resp.Partitions[n]
				results[i] = Imported{p.LogStart, p.End, ResponseError(p.ErrorCode, p.ErrorMessage)}
			}
			if results[i].Err != nil {
				delete(c.topics, refs[i].Topic)
			}
		}
	}
	return results
}

// ProbeImports returns, for each topic, why the target would refuse imports because of a plugin, or nil. The topics
// need not exist. It retries.
func (c *Cluster) ProbeImports(ctx context.Context, topics []string) (refusals []error, _ error) {
	req := mirror.ImportRequest{Probes: topics}
	err := c.Retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, c.Client)
		if err != nil || len(resp.Partitions) != len(topics) {
			return cmp.Or(err, errOmitted)
		}
		for _, p := range resp.Partitions {
			refusals = append(refusals, ResponseError(p.ErrorCode, p.ErrorMessage))
		}
		return nil
	})
	return refusals, err
}

// ImportedEnds returns the offset at which the imported records end in each partition of a promoted topic. Imported
// records have leader epoch 0, and those after the promotion a later one, so it asks where epoch 0 ends. It retries.
func (c *Cluster) ImportedEnds(ctx context.Context, t Topic) (map[Partition]int64, error) {
	var req kadm.OffsetForLeaderEpochRequest
	for _, p := range t.Partitions() {
		req.Add(p.Topic, p.Index, 0)
	}
	ends := map[Partition]int64{}
	return ends, c.RetryTopic(ctx, t.Name, func() error {
		got, err := c.Admin.OffsetForLeaderEpoch(ctx, req)
		for _, p := range t.Partitions() {
			epoch, exists := got[p.Topic][p.Index]
			if !exists {
				epoch.Err = errOmitted
			}
			ends[p] = max(0, epoch.EndOffset)
			err = cmp.Or(err, epoch.Err)
		}
		return err
	})
}

// Mirror is a topic of the target, and the value of its mirror.source.
type Mirror struct {
	ID           TopicID
	MirrorSource string
}

// CommitToMirrors commits offsets as an admin tool does, without joining the group. mirrors has their topics by name.
// The target refuses the offsets of a topic that has been promoted.
func (c *Cluster) CommitToMirrors(ctx context.Context, group string, offsets kadm.Offsets, mirrors map[string]Mirror) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = group
	for name, partitions := range offsets {
		t := kmsg.OffsetCommitRequestTopic{Topic: name, TopicID: mirrors[name].ID}
		mirror.Mark(&t.UnknownTags, mirrors[name].MirrorSource)
		for _, o := range partitions {
			p := kmsg.NewOffsetCommitRequestTopicPartition()
			p.Partition, p.Offset, p.Metadata = o.Partition, o.At, &o.Metadata
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for name, m := range mirrors { // later versions have only the ID
			if t.Topic == "" && m.ID == t.TopicID {
				t.Topic = name
			}
		}
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("%s: %w", Partition{t.Topic, p.Partition}, err)
			}
		}
	}
	return nil
}

// DeleteStartOffsets deletes all of a share group's start offsets in a mirror, unless that was promoted.
func (c *Cluster) DeleteStartOffsets(ctx context.Context, group, topic, mirrorSource string) error {
	req := kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}}
	mirror.Mark(&req.Topics[0].UnknownTags, mirrorSource)
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(resp.ErrorCode)
	for _, t := range resp.Topics {
		err = cmp.Or(err, kerr.ErrorForCode(t.ErrorCode))
	}
	return err
}
