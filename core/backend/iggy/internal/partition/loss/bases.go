package loss

import (
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
)

// This file has the rules for a rewritten partition, whose older records are in a base. Say that the base has the
// offsets below 100, its cut. All is well if the log's first offset is 100 or lower. If it is 120, then 20 offsets are
// in neither. The rules decide whether a later base has them, whether they never had records, whether they were
// deleted on purpose, or whether they are lost.

// BaseFacts is what decides whether a partition's base and its log together have all its offsets.
type BaseFacts struct {
	// These facts are about the base, and about the log in Iggy.

	// Base is the one that the journal names, if any. UnusableErr is why it cannot be read.
	Base        rewrite.Base
	UnusableErr error
	// Positions is the log's extent in Iggy, and HeadOffset and TailOffset are the offsets at its start and end.
	Positions              bounds.Extent
	HeadOffset, TailOffset int64
	// StartsAfterHole is true if the log has lost all its messages, and continues after a gap. It can then look sound
	// although offsets are missing. If there is a base, HeadOffset is the offset after that gap.
	StartsAfterHole bool
	// CanPad is true in the record format. IggyMayDelete is true if the topic has a retention limit in Iggy.
	CanPad, IggyMayDelete bool

	// These facts tell which offsets should have records.

	// VisibleStart is the log start offset that clients see. DeletedBefore is the start that DeleteRecords, retention
	// and compaction have stored in the journal. It is the lower of the two if only a deletion in Iggy has moved
	// VisibleStart.
	VisibleStart, DeletedBefore int64
	// CompactionReached is an end offset that a compaction pass has seen, and that the log has therefore reached.
	CompactionReached int64

	// These facts are results of earlier diagnoses, which need not be repeated.

	// BasesListed is true once the bases in Iggy have been compared with the log, which happens before the first
	// append.
	BasesListed bool
	// NoBaseNeededBefore is the HeadOffset of the last verdict NoBaseNeeded.
	NoBaseNeededBefore int64
}

// NoOffsetsMissing reports whether all offsets before the log's first one are accounted for.
func (b BaseFacts) NoOffsetsMissing() bool {
	if b.Base.Exists() {
		return b.Base.Reaches(b.VisibleStart, b.HeadOffset)
	}
	deletedOnPurpose := b.VisibleStart <= b.DeletedBefore
	diagnosedBefore := b.HeadOffset == b.NoBaseNeededBefore
	return deletedOnPurpose || diagnosedBefore
}

// diagnose calls a partition "sound" if its base, if any, can be read, and no offsets are missing before the log. It has
// three stages, whose order matters:
//
//  1. A sound partition gets a verdict without a request, if it can, because every use of a partition is diagnosed.
//  2. A later base than the journal's is adopted. It may have the offsets that seem to be missing, so this comes before
//     any verdict that gives offsets up.
//  3. Only then are the missing offsets explained, or reported as lost.
func (b BaseFacts) diagnose(q *inquiry) Verdict {
	sound := b.UnusableErr == nil && b.NoOffsetsMissing()
	switch {
	case sound && b.needsPadding():
		return Verdict{Step: PadLog, PadTo: b.Positions.End}
	case sound && b.BasesListed:
		return Verdict{Step: NothingLost}
	}
	later := b.tryLaterBases(q, sound)
	switch {
	case later.Step == AdoptBase:
		return later
	case sound:
		return Verdict{Step: NothingLost}
	case b.Base.Exists():
		return b.diagnoseBase(q)
	case later.Step == ReportLoss:
		return later
	}
	return Verdict{Step: NoBaseNeeded} // no base is involved, so the log start has moved for another reason
}

// needsPadding reports whether the log is empty, and ends at the cut of a base. The server may skip offsets before its
// next message, and that gap would look like deleted segments. So the next message has to be padding.
func (b BaseFacts) needsPadding() bool {
	empty := b.Positions.Start == b.Positions.End
	return b.Base.Exists() && b.CanPad && empty && b.HeadOffset == b.Base.Cut
}

// tryLaterBases looks in Iggy for a later base than the journal's, because a power failure can remove the commit of a
// base from the journal. The verdict is AdoptBase for the latest one that can be read. Otherwise it is ReportLoss for the
// latest one that may have had the missing offsets, or else the zero value.
func (b BaseFacts) tryLaterBases(q *inquiry, sound bool) Verdict {
	var broken Verdict
	for _, name := range b.laterBases(q, sound) {
		later := q.ask(Question{About: BaseDescription, Name: name})
		if later.UnusableErr == nil {
			return commit(AdoptBase, later.Base)
		}
		if broken.Step != ReportLoss && name.Cut >= b.HeadOffset { // it would reach the log, and may have been complete
			broken = lacks(UnusableBase, b.DeletedBefore, b.HeadOffset, rewrite.Base{Name: name}, later.UnusableErr)
		}
	}
	return broken
}

// diagnoseBase is for a base in the journal that cannot be read, or that ends before the log begins. It first rules out
// retention, in the gateway or in Iggy, which loses nothing that was to be kept.
func (b BaseFacts) diagnoseBase(q *inquiry) Verdict {
	unusable := b.UnusableErr != nil
	noClientNeedsIt := b.VisibleStart >= b.Base.Cut
	iggyDeletedBeyondIt := b.IggyMayDelete && b.HeadOffset > b.Base.Cut
	switch {
	case unusable && noClientNeedsIt, iggyDeletedBeyondIt:
		return commit(DropBase, b.Base.Dropped())
	case unusable:
		return lacks(UnusableBase, b.VisibleStart, max(b.Base.Cut, b.HeadOffset), b.Base.Dropped(), b.UnusableErr)
	}
	return b.diagnoseGap(q)
}

// laterBases returns the bases in Iggy that may have replaced the one in the journal.
func (b BaseFacts) laterBases(q *inquiry, sound bool) []rewrite.Name {
	// For a sound partition, a denied request counts as an empty list: a gateway that may not list bases has written
	// none.
	list := Question{About: FreshBaseNames, Optional: sound}
	routine := sound && !b.StartsAfterHole
	if routine { // every partition asks this once, so they share one list
		list.About = CachedBaseNames
	}
	return slices.DeleteFunc(slices.Clone(q.ask(list).Names), func(name rewrite.Name) bool {
		isLater := name.Serial > b.Base.Name.Serial
		logHasItsRecords := routine && name.Cut <= b.TailOffset
		return !isLater || logHasItsRecords
	})
}

// diagnoseGap is for an intact base that ends before the log begins.
func (b BaseFacts) diagnoseGap(q *inquiry) Verdict {
	// bridged is the same base, with its cut moved up to the log's first offset.
	bridged, from := b.Base, max(b.VisibleStart, b.Base.Cut)
	bridged.Cut = b.HeadOffset
	switch {
	case b.CanPad && q.ask(Question{About: MessageFrom, Position: b.Positions.Start}).IsPadding:
		return commit(AdvanceCut, bridged) // padding is written only where the base reaches the log
	case !b.StartsAfterHole: // the log has lost only its oldest segments, which the base has not copied
		return lacks(DeletedBeforeCopy, from, b.HeadOffset, bridged, nil)
	case b.CompactionReached > from: // a pass has seen records in the gap
		return lacks(TruncatedAfterBase, from, b.HeadOffset, bridged, nil)
	}
	return commit(AdvanceCut, bridged) // nothing shows that the gap ever had records
}

// commit returns the verdict that repairs the partition by committing next as its base.
func commit(step Step, next rewrite.Base) Verdict {
	return Verdict{Step: step, Finding: Finding{NextBase: next}}
}

// lacks returns the verdict that the offsets from from up to to are lost. Accepting that makes next the base.
func lacks(cause Cause, from, to int64, next rewrite.Base, detail error) Verdict {
	lost := backend.Loss{From: from, To: to, Unreadable: true}
	return Verdict{Step: ReportLoss, Finding: Finding{Cause: cause, Loss: lost, Refused: true, NextBase: next, detail: detail}}
}

// Journal is what the journal says about a partition. doctor uses these facts, because it does not open partitions.
// The findings have no offsets.
type Journal struct {
	Lineage logend.Lineage
	Base    rewrite.Base
}

// diagnose finds a stored loss, and also a base that is gone. A leader notices the latter only when it reads the base.
func (j Journal) diagnose(q *inquiry) Verdict {
	current := func(name rewrite.Name) bool { return name.Serial >= j.Base.Name.Serial } // a rewrite may have replaced it meanwhile
	switch {
	case j.Lineage.Lost:
		return Shortfall{}.report()
	case j.Base.Exists() && !slices.ContainsFunc(q.ask(Question{About: CachedBaseNames}).Names, current):
		return lacks(UnusableBase, 0, 0, j.Base.Dropped(), nil)
	}
	return Verdict{Step: NothingLost}
}
