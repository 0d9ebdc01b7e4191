package rewrite

// This file chooses the next step of a rewrite. Its rules compare several offsets, so here is an example. A log
// ends at 1000, and an earlier rewrite has copied it up to 400:
//
//   - Start is 100: clients see the records from there on.
//   - Base.Erased is 380: the last record that a copy has left out was at 379.
//   - Stored is 300: Iggy has deleted the log's segments before that offset.
//   - Base.Cut is 400: readers use the base below it, so the log's records from 300 to 399 only waste space.
//   - Hidden is 650: the last record that a pass has hidden since the copy is at 649.
//   - Clean is 700: the last pass has ended there.
//   - Segments.End and Measured are 900: the log ended there when its sealed segments were counted.
//
// Those segments can be deleted once a pass has moved Clean to at least 900, and a copy has moved Base.Cut
// there.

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

// Segments is a measurement of a log, which is the result of Roll or Measure.
type Segments struct {
	// Sealed is the number of leading segments that can be deleted once a base covers the offsets before End.
	// End was the log end offset at the time, so those segments hold no offset from End on.
	Sealed, End int64
	// Rolled is true if Roll has made this measurement, so that the log is not rolled again for it.
	Rolled bool
	// Kept is true if one more segment is sealed, which Sealed leaves out. That happens in the record format,
	// where the log must keep at least one of the records that the base covers. The newest sealed segment may
	// hold the last of them.
	Kept bool
}

// At returns the measurement that applies now that the log ends at end. That is s, except in one case.
//
// Say that the log was measured at the end 900, and that its only sealed segment is kept, so Sealed is 0. That
// segment can be deleted once the base covers a record after it. So when record 900 has arrived, At returns a
// measurement of one segment with the end 901, which asks for a copy that includes that record.
func (s Segments) At(end int64) Segments {
	if s.Kept && s.Sealed == 0 && end > s.End {
		return Segments{Sealed: 1, End: s.End + 1}
	}
	return s
}

// Facts describe a partition, and are all that [Next] knows of it. Sizes are in bytes.
type Facts struct {
	// Enabled is true if the topic is rewritten. CanRoll is true if its format has filler, and no roll
	// has just failed.
	Enabled, CanRoll bool
	SegmentSize      int64

	// Base is the base that the journal names.
	Base Base
	// Start is the log start offset, and Stored the first offset in the log's segments.
	Start, Stored int64
	// The log is compacted before the offset Clean, and a pass may now compact it up to Cleanable.
	Clean, Cleanable int64
	// Hidden is the offset after the last hidden record, or 0 if no record is hidden.
	Hidden int64
	// Counted is true if the last pass's count of the visible records still holds, so that a copy can be
	// checked against it.
	Counted bool
	// Live is the number of bytes that a copy would write, and Garbage the number that it would free.
	Live, Garbage int64
	// Crowded is true if the list of hidden offsets takes so much memory that a copy has to shorten it.
	Crowded bool
	// Late is true if the log's oldest message has reached max.compaction.lag.ms.
	Late bool
	// Expired is true if the base still stores records before Start, and the first record after the base
	// has reached max.compaction.lag.ms. That record may supersede one of the expired ones, whose value
	// would then have to be erased. No pass can find that out, because passes begin at Start.
	Expired bool

	// Segments is the measurement in use. It is nil before Measure or Roll, and again after Delete.
	Segments *Segments
	// Blocked is true while a deletion that has failed must not be repeated.
	Blocked bool
	// Measured is the End of this leader's last measurement, even if that has been discarded. It is 0
	// if a deletion has followed.
	Measured int64
	// Collected is true if this leader has collected the bases since its last copy.
	Collected bool
}

// Removed returns the offset after the last record that consumers no longer get: one that a pass has hidden,
// that a copy has left out, or that lies before the log start offset. The last kind counts because a later
// record may have superseded such a record too.
func (f Facts) Removed() int64 { return max(f.Hidden, f.Base.Erased, f.Start) }

// Wasteful reports whether a copy would free at least as many bytes as it writes.
//
// Garbage does not count what the log still stores below the cut. That is the segment that was active at
// the last copy, or segments whose deletion was interrupted. Once the log has grown, a measurement ends
// beyond the cut, so those stranded segments can be deleted only after another copy.
func (f Facts) Wasteful() bool {
	if f.Garbage >= max(f.Live, f.SegmentSize) {
		return true
	}
	s := f.Segments
	if s == nil {
		return false
	}
	hasStrandedSegments := f.Stored < f.Base.Cut && s.End > f.Base.Cut
	theyOutweighTheBase := s.Sealed*f.SegmentSize >= max(f.Base.Bytes, 1)
	return hasStrandedSegments && theyOutweighTheBase
}

// unmeasured reports whether the log still stores records below the cut, and a new measurement could lead to
// their deletion. There are two cases:
//
//   - This leader has not measured the log since the copy. The base may already cover the sealed segments.
//   - It has, so deleting those records takes another copy. That is worth it if a pass has gone beyond the last
//     measurement, and the copy would free at least as many bytes as it writes, and more than none.
func (f Facts) unmeasured() bool {
	if f.Stored >= f.Base.Cut {
		return false
	}
	notMeasuredSinceCopy := f.Measured < f.Base.Cut
	anotherCopyPays := f.Measured < f.Clean && f.Garbage >= max(f.Live, 1)
	return notMeasuredSinceCopy || anotherCopyPays
}

// lateInLog reports whether max.compaction.lag.ms has passed while the log's segments store a removed record.
func (f Facts) lateInLog() bool { return f.Late && f.Stored < f.Removed() }

// lateHidden reports whether max.compaction.lag.ms has passed while a record that no copy has left out yet
// is hidden, or may be superseded. That record can be in the base.
func (f Facts) lateHidden() bool { return (f.Late && f.Hidden > 0) || f.Expired }

// Next returns the next step for a partition. The cleaner calls it again after each step, with new facts.
func Next(f Facts) Step {
	s := f.Segments
	// copied is true if the base already covers all the measured segments.
	copied := s != nil && s.End <= f.Base.Cut

	// First finish the previous rewrite.
	switch {
	case f.Enabled && copied && s.Sealed > 0 && !f.Blocked:
		return Delete
	case !f.Collected:
		return Collect
	// The topic is no longer rewritten, and all records of its base lie before the log start offset.
	case !f.Enabled && f.Base.Exists() && f.Start >= f.Base.Cut:
		return Drop
	case !f.Enabled:
		return Wait
	}

	// A new rewrite begins with a measurement.
	rolled := s != nil && s.Rolled
	if f.lateInLog() && f.CanRoll && !rolled {
		return Roll
	}
	if s == nil {
		if f.lateInLog() || f.lateHidden() || f.Wasteful() || f.Crowded || f.unmeasured() {
			return Measure
		}
		return Wait
	}

	// To shorten the list of hidden offsets, a copy need not reach the measured end.
	if f.Crowded {
		return countOrCopy(f)
	}
	erasesLateSegments := f.lateInLog() && s.Sealed > 0 && !copied
	copyIsDue := f.Wasteful() || f.lateHidden() || erasesLateSegments
	switch {
	case !copyIsDue:
		return Wait
	case f.Clean >= s.End:
		return countOrCopy(f)
	case f.Cleanable < s.End: // an open transaction, or min.compaction.lag.ms
		return Hold
	default:
		return Pass
	}
}

// countOrCopy returns Copy, unless a pass first has to count the records against which the copy is checked.
func countOrCopy(f Facts) Step {
	if !f.Counted {
		return Pass
	}
	return Copy
}
