package recovery

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
)

var errOutdated = errors.New("the loss is another by now")

// Outdated reports whether an error says that a finding is no longer current. Nothing is given up then.
func Outdated(err error) bool {
	return errors.Is(err, errOutdated) || errors.Is(err, stored.ErrTruncatedMeanwhile) || errors.Is(err, cleaner.ErrStale)
}

// Accept gives up the records of a finding in the name of a principal, and returns what was given up.
// It refuses a finding that is Outdated.
func (r *Loss) Accept(ctx context.Context, found loss.Finding, principal string) (loss.Finding, error) {
	return found, r.acceptHole(ctx, found, principal)
}

// acceptHole makes readers skip a hole, even if it becomes readable.
func (r *Loss) acceptHole(ctx context.Context, found loss.Finding, principal string) error {
	h, hidden, skipped := found.Hole, r.Hidden, gaps.Range{First: found.Hole.First, Next: found.Hole.Next}
	return r.pauseAll(ctx, func() error {
		if current, _ := hidden.Holes.At(h.First); current != h {
			return errOutdated
		}
		h.Accepted = true
		// Whatever lets readers pass the hole has to be stored first.
		changes := append(r.Txns.LossChanges(found.Loss), metastore.SetHoles(r.Partition.ID, hidden.Holes.With(h)),
			hidden.DiscardedChangeWith(skipped), r.Checkpoint.EndChange(max(r.Bounds.KnownEnd(), h.Next)))
		if err := r.Partition.Meta.Commit(ctx, changes); err != nil {
			return err
		}
		r.Txns.PassLoss()
		r.Bounds.ConfirmEnd(h.Next)
		hidden.Gaps.Discard(r.Bounds.Stored().Start, skipped)
		hidden.Holes.Put(h)
		r.Partition.Log.Warn("consumers skip records that Iggy cannot read, because an operator has accepted their loss",
			zap.String("offsets", h.Offsets()), zap.String("principal", principal))
		r.Watchers.Wake()
		return nil
	})
}
