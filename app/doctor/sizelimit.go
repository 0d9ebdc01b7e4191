package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/core/topicname"
	"github.com/iggykafka/gateway/internal/storage/sizelimit"
)

const sizeLimitCheck = "size limit"

// sizeLimit shows what s.SizeLimit would do to the topics of a running gateway, which need not have that limit.
func (s Setup) sizeLimit(ctx context.Context, admin *kadm.Client) []Finding {
	limit, err := sizelimit.Parse(s.SizeLimit)
	if err != nil {
		return []Finding{found(sizeLimitCheck, Fail, "storage.size_limit: "+err.Error(), "correct it")}
	}
	if !limit.IsSet() {
		return nil
	}
	const (
		notChecked = "it was not checked which topics storage.size_limit would shorten"
		remedy     = "authenticate as a user who may DESCRIBE the cluster, and DESCRIBE_CONFIGS of all topics"
	)
	if s.wouldBeDenied() {
		return []Finding{found(sizeLimitCheck, Note, notChecked, remedy)}
	}
	store, err := s.describeStore(ctx, admin)
	if err != nil {
		return []Finding{found(sizeLimitCheck, Note, notChecked+": "+err.Error(), remedy)}
	}
	store.Limit = limit
	return previewLimit(store)
}

// describeStore builds a model of the store from what a client can find out. A client sees only the size of each
// partition, so the model has one segment of unknown age for each.
func (s Setup) describeStore(ctx context.Context, admin *kadm.Client) (store sizelimit.Store, _ error) {
	dirs, err := admin.DescribeAllLogDirs(ctx, nil)
	partitions := map[string][]sizelimit.Partition{}
	var names []string
	dirs.Each(func(dir kadm.DescribedLogDir) {
		err = cmp.Or(err, dir.Err)
		if dir.TotalBytes > 0 {
			store.Volume = sizelimit.Volume{Total: dir.TotalBytes, Free: dir.UsableBytes, Scratch: dir.TotalBytes}
		}
		dir.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			if p.Topic != topicname.ConsumerOffsets { // it has no segments
				names = append(names, p.Topic)
				partitions[p.Topic] = append(partitions[p.Topic], sizelimit.Partition{Segments: []sizelimit.Segment{{Size: p.Size}}})
			}
		})
	})
	if err != nil || len(names) == 0 {
		return store, err
	}
	catalog, err := topicconfig.NewCatalog(nil)
	if err != nil {
		return store, err
	}
	described, err := admin.DescribeTopicConfigs(ctx, lists.Set(names)...)
	for _, topic := range described {
		err = cmp.Or(err, topic.Err)
		values := map[string]string{}
		for _, c := range topic.Configs {
			values[c.Key] = c.MaybeValue()
		}
		store.Topics = append(store.Topics, sizelimit.Topic{
			Name: topic.Name, Config: new(catalog.Resolve(values)), HoldsState: s.isStateTopic(topic.Name), Partitions: partitions[topic.Name],
		})
	}
	return store, err
}

// previewLimit reports about how much the limit would delete, and from which topics. It cannot say how much each
// topic would lose, because that depends on when its records were written, which only the store knows.
func previewLimit(store sizelimit.Store) []Finding {
	slices.SortStableFunc(store.Topics, func(a, b sizelimit.Topic) int { return cmp.Compare(b.Size(), a.Size()) })
	plan := sizelimit.Decide(store)
	var findings []Finding
	if plan.Unmet != (sizelimit.Reason{}) {
		findings = append(findings, found(sizeLimitCheck, Warn, "storage.size_limit would not be met: "+plan.Unmet.Cause, plan.Unmet.Remedy))
	}
	if !plan.Trusted {
		return findings
	}
	size := func(bytes int64) string { return humanize.IBytes(uint64(max(bytes, 0))) }
	var large []string
	var protected int64
	for _, t := range store.Topics {
		if t.Protected() {
			protected += t.Size()
		} else if t.Size() > plan.Small {
			large = append(large, fmt.Sprintf("%s (%s)", t.Name, size(t.Size())))
		}
	}
	effect := "nothing yet"
	if len(plan.Cuts) > 0 {
		effect = "about " + size(lists.Sum(plan.Cuts, func(c sizelimit.Cut) int64 { return c.Position })) + " at once"
	}
	return append(findings,
		found(sizeLimitCheck, Note, fmt.Sprintf("a limit of %s would delete %s; the topics have %s, of which it spares %s",
			size(store.Limit.On(store.Volume.Total)), effect, size(store.Size()), size(protected)), ""),
		found(sizeLimitCheck, Note, fmt.Sprintf("it takes the oldest records of the other topics above %s: %s", size(plan.Small), cmp.Or(strings.Join(large, ", "), "none so far")),
			"set retention.ms=-1 on a topic that must keep all its records"))
}
