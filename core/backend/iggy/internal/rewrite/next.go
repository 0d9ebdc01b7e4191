package rewrite

// Step is what to do next with a partition.
type Step string

// The package comment describes the steps.
const (
	Wait    Step = "wait"
	Roll    Step = "roll"
	Measure Step = "measure"
	Pass    Step = "pass"
	Copy    Step = "copy"
	Delete  Step = "delete"
	Collect Step = "collect"
	// Hold is Wait while a rewrite is due, but a pass may not reach the measured end yet.
	Hold Step = "hold"
	// Drop gives up the base of a topic that is not rewritten any more, once all its records have expired.
	Drop Step = "drop"
)

// Segments is the result of Roll or Measure.
type Segments struct {
	// Sealed segments hold no offset from End on.
	Sealed, End int64
	Rolled      bool
	// Kept is true if one more segment is sealed. It may hold the last record, and a log without filler
	// has to keep a record of its base.
	Kept bool
}

// At returns the segments of a log that now ends at an offset. A kept segment can go once the base has a
// later record. That needs another copy, so the other segments go first.
func (s Segments) At(end int64) Segments {
	if s.Kept && s.Sealed == 0 && end > s.End {
		return Segments{Sealed: 1, End: s.End + 1}
	}
	return s
}

// Facts are what is known of a partition. Sizes are in bytes.
type Facts struct {
	// Enabled is true if the topic is rewritten, and CanRoll if its format has filler and that can be written.
	Enabled, CanRoll bool
	SegmentSize      int64

	// Base is the committed one.
	Base Base
	// Start is the log start offset, and Stored the first offset in the log's segments.
	Start, Stored int64
	// The log is compacted before Clean, and a pass may now compact it up to Cleanable.
	Clean, Cleanable int64
	// Hidden follows the last hidden offset. It is 0 if there is none.
	Hidden int64
	// Counted is true if the last pass has counted the records that a copy would get.
	Counted bool
	// Live is what a copy would take, and Garbage what it would free.
	Live, Garbage int64
	// Crowded is true if the list of hidden offsets has to become shorter.
	Crowded bool
	// Late is true if the log's oldest message has reached max.compaction.lag.ms.
	Late bool
	// Expired is true if the base has records before Start, and the first record after it has reached
	// max.compaction.lag.ms. That record may have deleted one of them, which no pass sees any more.
	Expired bool

	// Segments is nil unless the log has been measured, and those segments are not deleted yet.
	Segments *Segments
	// Blocked is true while a deletion that has failed must not be repeated.
	Blocked bool
	// Measured is the end of this leader's last measurement. It is 0 if a deletion has followed.
	Measured int64
	// Collected is true if this leader has collected the bases since its last copy.
	Collected bool
}

// Removed follows the last offset that consumers no longer get. A value that has expired may also have been deleted.
func (f Facts) Removed() int64 { return max(f.Hidden, f.Base.Erased, f.Start) }

// Wasteful reports whether a copy would free as much as it takes. Garbage leaves out what the log stores
// below the cut: a segment that was active then, or whose deletion was interrupted. Once the log has
// grown, it takes another copy to delete that.
func (f Facts) Wasteful() bool {
	s := f.Segments
	stranded := s != nil && f.Stored < f.Base.Cut && s.End > f.Base.Cut && s.Sealed*f.SegmentSize >= max(f.Base.Bytes, 1)
	return stranded || f.Garbage >= max(f.Live, f.SegmentSize)
}

// unmeasured reports whether a measurement could find sealed segments with records below the cut. If the
// log has grown, it waits for a pass that has found enough garbage to pay for a copy.
func (f Facts) unmeasured() bool {
	return f.Stored < f.Base.Cut && (f.Measured < f.Base.Cut || f.Measured < f.Clean && f.Garbage >= max(f.Live, 1))
}

// Next returns the next step.
func Next(f Facts) Step {
	s := f.Segments
	copied := s != nil && s.End <= f.Base.Cut
	switch {
	case f.Enabled && copied && s.Sealed > 0 && !f.Blocked:
		return Delete
	case !f.Collected:
		return Collect
	case !f.Enabled && f.Base.Exists() && f.Start >= f.Base.Cut:
		return Drop
	case !f.Enabled:
		return Wait
	}
	// A removed record is overdue in the log's segments, or only hidden for too long.
	lateInLog, lateHidden := f.Late && f.Stored < f.Removed(), f.Late && f.Hidden > 0 || f.Expired
	wasteful := f.Wasteful()
	switch {
	case lateInLog && f.CanRoll && (s == nil || !s.Rolled):
		return Roll
	case s == nil && (lateInLog || lateHidden || wasteful || f.Crowded || f.unmeasured()):
		return Measure
	case f.Crowded:
	case !wasteful && !lateHidden && !(lateInLog && s.Sealed > 0 && !copied):
		return Wait
	case f.Clean < s.End && f.Cleanable < s.End: // an open transaction, or min.compaction.lag.ms
		return Hold
	case f.Clean < s.End:
		return Pass
	}
	if !f.Counted {
		return Pass
	}
	return Copy
}
