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
	// Drop gives up the base of a topic that is not rewritten any more, once all its records have expired.
	Drop Step = "drop"
)

// Segments is the result of Roll or Measure.
type Segments struct {
	// Sealed segments hold no offset from End on.
	Sealed, End int64
	Rolled      bool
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

	// Segments is nil unless the log has been measured, and those segments are not deleted yet.
	Segments *Segments
	// Blocked is true while a deletion that has failed must not be repeated.
	Blocked bool
	// Measured is true if this leader has measured the log since its last deletion, and Collected if it
	// has collected the bases since its last copy.
	Measured, Collected bool
}

// Wasteful reports whether a copy would free as much as it takes. Garbage leaves out the segments below
// the cut. If their deletion was interrupted, and the log has grown since, it takes another copy.
func (f Facts) Wasteful() bool {
	s := f.Segments
	stranded := s != nil && f.Stored < f.Base.Cut && s.End > f.Base.Cut && s.Sealed*f.SegmentSize >= max(f.Base.Bytes, 1)
	return stranded || f.Garbage >= max(f.Live, f.SegmentSize)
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
	lateInLog, lateHidden := f.Late && f.Stored < max(f.Hidden, f.Base.Erased), f.Late && f.Hidden > 0
	wasteful := f.Wasteful()
	interrupted := !f.Measured && f.Stored < f.Base.Cut
	switch {
	case lateInLog && f.CanRoll && (s == nil || !s.Rolled):
		return Roll
	case s == nil && (lateInLog || lateHidden || wasteful || f.Crowded || interrupted):
		return Measure
	case f.Crowded:
	case !wasteful && !lateHidden && !(lateInLog && s.Sealed > 0 && !copied):
		return Wait
	case f.Clean < s.End && f.Cleanable < s.End: // an open transaction, or min.compaction.lag.ms
		return Wait
	case f.Clean < s.End:
		return Pass
	}
	if !f.Counted {
		return Pass
	}
	return Copy
}
