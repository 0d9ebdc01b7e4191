package loss

import (
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
)

// Bases is what decides whether a partition's base and its log together have all its offsets.
type Bases struct {
	// Base is the one that the journal names, if any. Unusable is why it cannot be read.
	Base     rewrite.Base
	Unusable error
	// Log is the positions in Iggy, and Head and Tail are the offsets there.
	Log        bounds.Extent
	Head, Tail int64
	// Start is the log start offset that clients see. Deleted is the one that DeleteRecords, retention and
	// compaction have stored, which is lower if Start only follows Head.
	Start, Deleted int64
	// Compacted is an end offset that a pass of the cleaner has seen.
	Compacted int64
	// Guessed is true if the log had lost all its messages, and continues after a gap. It only seems
	// sound then, and Head is the offset behind that gap if there is a base.
	Guessed bool
	// Listed is true once Iggy's bases have been compared with the log. That precedes the first append.
	Listed bool
	// Settled is the Head of the last Settle.
	Settled int64
	// Pads is true in the record format, and Expires if Iggy's cleaner may delete segments.
	Pads, Expires bool
}

// Reaches reports whether all offsets before the log's first one are accounted for.
func (b Bases) Reaches() bool {
	if b.Base.Exists() {
		return b.Base.Reaches(b.Start, b.Head)
	}
	return b.Start <= b.Deleted || b.Head == b.Settled
}

func (b Bases) diagnose(q *inquiry) Verdict {
	exists, sound := b.Base.Exists(), b.Unusable == nil && b.Reaches()
	switch {
	case sound && exists && b.Pads && b.Log.Start == b.Log.End && b.Head == b.Base.Cut:
		// The server may skip offsets before the next message, and that gap would look like deleted segments.
		return Verdict{Step: Pad, PadTo: b.Log.End}
	case sound && b.Listed:
		return Verdict{Step: Serve}
	}
	// A power failure can cut the commit of a base out of the journal.
	var broken Verdict
	for _, name := range b.laterBases(q, sound) {
		later := q.ask(Question{About: Trailer, Name: name})
		if later.Unusable == nil {
			return commit(Adopt, later.Base)
		}
		if broken.Step != Report && name.Cut >= b.Head { // it may have been complete
			broken = lacks(UnusableBase, b.Deleted, b.Head, rewrite.Base{Name: name}, later.Unusable)
		}
	}
	switch {
	case sound:
		return Verdict{Step: Serve}
	case !exists && broken.Step == Report:
		return broken
	case !exists: // the log start has moved for another reason
		return Verdict{Step: Settle}
	case b.Unusable != nil && b.Start >= b.Base.Cut, b.Expires && b.Head > b.Base.Cut: // retention, in the gateway or in Iggy
		return commit(Drop, b.Base.Dropped())
	case b.Unusable != nil:
		return lacks(UnusableBase, b.Start, max(b.Base.Cut, b.Head), b.Base.Dropped(), b.Unusable)
	}
	return b.diagnoseGap(q)
}

// laterBases returns the bases in Iggy that may have replaced the one in the journal.
func (b Bases) laterBases(q *inquiry, sound bool) []rewrite.Name {
	// A gateway without the permission to list them has written none.
	list, routine := Question{About: NewBaseNames, Optional: sound}, sound && !b.Guessed
	if routine { // every partition asks this once, so they share a list
		list.About = BaseNames
	}
	return slices.DeleteFunc(slices.Clone(q.ask(list).Names), func(name rewrite.Name) bool {
		return name.Generation <= b.Base.Name.Generation || routine && name.Cut <= b.Tail
	})
}

// diagnoseGap is for an intact base that ends before the log begins.
func (b Bases) diagnoseGap(q *inquiry) Verdict {
	bridged, from := b.Base, max(b.Start, b.Base.Cut)
	bridged.Cut = b.Head
	switch {
	case b.Pads && q.ask(Question{About: NextMessage, At: b.Log.Start}).Padding:
		return commit(Bridge, bridged) // padding is written only where the base reaches the log
	case !b.Guessed:
		return lacks(Overrun, from, b.Head, bridged, nil)
	case b.Compacted > from: // a pass has seen records in the gap
		return lacks(Gap, from, b.Head, bridged, nil)
	}
	return commit(Bridge, bridged)
}

func commit(step Step, next rewrite.Base) Verdict {
	return Verdict{Step: step, Finding: Finding{Next: next}}
}

func lacks(cause Cause, from, to int64, next rewrite.Base, detail error) Verdict {
	lost := backend.Loss{From: from, To: to, Unreadable: true}
	return Verdict{Step: Report, Finding: Finding{Cause: cause, Loss: lost, Refused: true, Next: next, detail: detail}}
}

// Journal is what the journal says of a partition. Its findings have no offsets.
type Journal struct {
	Lineage logend.Lineage
	Base    rewrite.Base
}

// diagnose also finds a base that is gone, which a leader notices only when it reads there.
func (j Journal) diagnose(q *inquiry) Verdict {
	current := func(name rewrite.Name) bool { return name.Generation >= j.Base.Name.Generation } // a rewrite may have replaced it meanwhile
	switch {
	case j.Lineage.Lost:
		return Shortfall{}.report()
	case j.Base.Exists() && !slices.ContainsFunc(q.ask(Question{About: BaseNames}).Names, current):
		return lacks(UnusableBase, 0, 0, j.Base.Dropped(), nil)
	}
	return Verdict{Step: Serve}
}
