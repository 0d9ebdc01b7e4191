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

// This file lets finish and promote take over from a replica, and hand back to it.
//
// A replica is a run inside the target gateway. Only one run may copy at a time: the one that has stored the latest claim
// in the state topic. Finish and promote run in another process, and begin with a claim of their own, which stops the
// replica. That causes two problems.
//
// First, only a replica copies users, and removes the ACLs and quotas that the source has removed. Say that an operator
// revokes an ACL on the source, and runs finish a second later. If the replica stopped at once, the ACL would stay valid
// on the target for good. So finish calls awaitSettings before it stores its claim.
//
// Second, the stopped replica must learn whether to go on. Say that it mirrors orders and payments. If the command has
// promoted only orders, the replica must resume for payments. If it has promoted both, the replica must never copy again,
// even if the gateway restarts with replica.source still set. So both commands end with conclude, which stores the answer.

// isReplica reports whether the target is known to have a replica.source.
func isReplica(ctx context.Context, p *pair.Pair) bool {
	status, _ := replicastatus.Ask(ctx, p.Target.Client)
	return status != nil
}

// awaitSettings waits until the replica has made a comparison of the ACLs, quotas, users and configs that began after
// this call. It fails if that leaves a difference which is an error. After a minute without a comparison, it only warns.
func awaitSettings(ctx context.Context, p *pair.Pair, f *assess.Findings) error {
	var asked time.Time // the time of the first response, by the gateway's clock, because this machine's may differ
	for began := time.Now(); time.Since(began) < assess.MaxLag; {
		status, err := replicastatus.Ask(ctx, p.Target.Client)
		switch {
		case err != nil: // ask again
		case status == nil || status.State == replicastatus.Promoted: // no replica is running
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

// conclude is the last step of a command that promotes mirrors. If nothing is left to copy, it stores that the replica
// has ended. Otherwise it lets the replica resume, by storing a new claim on its behalf. previous is the claim that the
// command has replaced. If that belonged to "migrate run", the process has exited, and there is nothing to resume.
func conclude(ctx context.Context, p *pair.Pair, previous state.Claim, f *assess.Findings) error {
	target, err := p.Target.Metadata(ctx)
	if err != nil {
		return err
	}
	live, deleted := p.Mirrors(target) // by whether the source still has the topic
	switch {
	case p.NothingToFollow(target):
		f.Put(assess.LeftoverMirrorFindings(deleted)...)
		return p.StateLog.StoreEnd(ctx)
	case previous.ByGateway() && !p.State().Ended():
		f.Add(assess.Warning, "run", "the gateway is still a replica, and goes on copying %s; that ends when the last one is promoted without --drill", english.Plural(len(live), "mirror", ""))
		return p.StateLog.ClaimForGateway(ctx, previous, p.State().Generation())
	}
	return nil
}
