package plan

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
)

// unsavedTopics reports the target's topics that refuse acks=all, which a run needs, as do most producers.
func (p *planner) unsavedTopics(ctx context.Context, _ *Plan) error {
	if !p.profile.Iggy {
		return nil
	}
	for _, shard := range p.Target.Client.RequestSharded(ctx, kmsg.NewPtrDescribeLogDirsRequest()) {
		resp, responded := shard.Resp.(*kmsg.DescribeLogDirsResponse)
		if !responded {
			p.findings.Add(assess.Warning, assess.TopicsSubject, "it is unknown whether some refuse acks=all on the target: %v", shard.Err)
			continue
		}
		for _, dir := range resp.Dirs {
			for _, t := range dir.Topics {
				if reason := problem.UnsavedReason(&t.UnknownTags); reason != "" && p.snapshot.Topic(t.Topic) != nil {
					p.denied[t.Topic] = true
					p.findings.Add(assess.Error, t.Topic, "on the target, %s", reason)
				}
			}
		}
	}
	return ctx.Err()
}
