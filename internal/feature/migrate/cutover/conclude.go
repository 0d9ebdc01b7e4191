package cutover

import (
	"context"

	"github.com/dustin/go-humanize/english"

	"github.com/iggykafka/gateway/internal/common/replicastatus"
	"github.com/iggykafka/gateway/internal/feature/migrate/assess"
	"github.com/iggykafka/gateway/internal/feature/migrate/pair"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// isReplica reports whether the target is known to have a replica.source.
func isReplica(ctx context.Context, p *pair.Pair) bool {
	status, _ := replicastatus.Ask(ctx, p.Target.Client)
	return status != nil
}

// conclude is the last step of a command that promotes mirrors. If none is left, it stores the end
// of the replica. Otherwise, if the claim before the command's was the gateway's, it restores that.
func conclude(ctx context.Context, p *pair.Pair, previous state.Claim, f *assess.Findings) error {
	target, err := p.Target.Metadata(ctx)
	if err != nil {
		return err
	}
	switch left := len(p.UnfinishedTopics(target)); {
	case left == 0:
		return p.Log.StoreEnd(ctx)
	case previous.ByGateway() && !p.State().Ended():
		f.Add(assess.Warning, "run", "the gateway is still a replica, and goes on copying %s; that ends when no mirror is left", english.Plural(left, "mirror", ""))
		return p.Log.ClaimForGateway(ctx, previous, p.State().Generation())
	}
	return nil
}
