package recovery

import (
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/base"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
)

// This file reports a partition's losses, for metrics and for operators. It gives nothing up.

// KnownLoss returns the most serious loss that has been found so far, or the zero Finding. It sends no request.
func (l *LossHandler) KnownLoss() loss.Finding {
	snapshot := l.Bounds.Snapshot()
	if snapshot.Lineage.Lost {
		// The lineage survives a restart of the gateway, but the refusal, which names the lost offsets, does not. Until
		// the next poll finds them again, From and To are 0.
		refusal, _ := errors.AsType[loss.Refusal](snapshot.Refusal)
		lostOffsets := backend.Loss{From: refusal.Finding.From, To: refusal.Finding.To}
		return loss.Finding{Cause: loss.Truncated, Loss: lostOffsets, Refused: true}
	}
	if refusal := l.baseChecker.refusal.Load(); refusal != nil {
		return refusal.Finding
	}
	if unaccepted := l.Hidden.Holes.Pending(); len(unaccepted) > 0 {
		finding := loss.OfHole(unaccepted[0])
		finding.Refused = l.holeStopsWrites(snapshot)
		return finding
	}
	if page, damaged := l.DamagedPage(); damaged {
		return loss.Finding{Cause: loss.DamagedPage, Loss: page.Offsets()}
	}
	return loss.Finding{}
}

// holeStopsWrites reports whether a partition with a hole takes no writes. That is so if the hole hides the log's end. It
// is also so if the transaction index has not reached the end, because the hole may then hide a transaction marker.
func (l *LossHandler) holeStopsWrites(snapshot bounds.Snapshot) bool {
	hidesEnd := !snapshot.BoundsKnown() || !snapshot.EndOffsetKnown()
	return hidesEnd || l.Txns.LagsBehindLog()
}

// DamagedPage returns the page of the base that a reader has failed to read. A base is stored and read in pages of
// consecutive records. DamagedPage sends no request.
func (l *LossHandler) DamagedPage() (_ base.Damage, found bool) {
	return l.Bases.Damage(l.Hidden.Compaction.Load(), l.Bounds.Visible().Start)
}

// FindDamagedPages reads the page of DamagedPage again. If that still fails, it returns a finding with the consecutive
// unreadable pages around it.
func (l *LossHandler) FindDamagedPages(ctx context.Context) (loss.Finding, error) {
	compaction := l.Hidden.Compaction.Load()
	page, damaged := l.Bases.Damage(compaction, l.Bounds.Visible().Start)
	if !damaged {
		return loss.Finding{}, nil
	}
	lostOffsets, err := page.Measure(ctx)
	if lostOffsets.Empty() {
		return loss.Finding{}, err
	}
	lostOffsets.Note = "the other compacted records were not checked"
	return loss.Finding{Cause: loss.DamagedPage, Loss: lostOffsets, Compaction: compaction}, err
}
