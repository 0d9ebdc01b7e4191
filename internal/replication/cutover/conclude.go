package cutover

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// isReplica reports whether the target is known to have a replica.source.
func isReplica(ctx context.Context, p *pair.Pair) bool {
	status, _ := replicastatus.Ask(ctx, p.Target.Client)
	return status != nil
}

// awaitSettings waits until a gateway that follows has compared the ACLs, quotas, users and configs once
// more. No command removes any or copies users, so the source's last changes would be lost.
func awaitSettings(ctx context.Context, p *pair.Pair, f *assess.Findings) error {
	var asked time.Time // by the gateway's clock
	for began := time.Now(); time.Since(began) < assess.MaxLag; {
		switch status, err := replicastatus.Ask(ctx, p.Target.Client); {
		case err != nil:
		case status == nil || status.State == replicastatus.Promoted:
			return nil
		case asked.IsZero():
			asked = status.Time
		case status.Compared.After(asked):
			differences := assess.FindingsOf(assess.ReplicaDifferences(status))
			if i := slices.IndexFunc(differences, func(f assess.Finding) bool { return f.Severity == assess.Error }); i >= 0 {
				return errors.New(differences[i].Message)
			}
			f.Put(differences...)
			return nil
		}
		if err := backoff.Sleep(ctx, minRound); err != nil {
			return err
		}
	}
	f.Add(assess.Warning, "run", "the gateway has not compared its ACLs, quotas, users and configs with the source's for a minute, so it may lack their last changes")
	return nil
}

// conclude is the last step of a command that promotes mirrors. If no live one is left, it stores the end
// of the replica. Otherwise, if the claim before the command's was the gateway's, it restores that.
func conclude(ctx context.Context, p *pair.Pair, previous state.Claim, f *assess.Findings) error {
	target, err := p.Target.Metadata(ctx)
	if err != nil {
		return err
	}
	switch live, deleted := p.Mirrors(target); {
	case p.NothingToFollow(target):
		f.Put(assess.LeftoverMirrorFindings(deleted)...)
		return p.StateLog.StoreEnd(ctx)
	case previous.ByGateway() && !p.State().Ended():
		f.Add(assess.Warning, "run", "the gateway is still a replica, and goes on copying %s; that ends when the last one is promoted without --drill", english.Plural(len(live), "mirror", ""))
		return p.StateLog.ClaimForGateway(ctx, previous, p.State().Generation())
	}
	return nil
}
