package sizelimit

// Plan is what a store does about its limit.
type Plan struct {
	// Release lists the partitions whose reserved space goes back to the file system.
	Release []Ref
	// Compact lists those to compact, whatever their dirty ratio. The cuts assume that all their dirty bytes will go.
	Compact []Ref
	// Roll lists those that begin a new segment.
	Roll []Ref
	// Cuts has at most one cut for a partition. Once all whole segments have been deleted, the volume has room
	// for the copies in this order.
	Cuts []Cut

	// SegmentBytes is the size at which every segment ends, or 0 for none.
	SegmentBytes int64
	// CheckAfter is how much may be appended before the next plan.
	CheckAfter int64
	// Small is the size up to which a topic keeps all its records.
	Small int64
	// Trusted says that the limit does not look mistyped.
	Trusted bool
	// Unmet says why the plan is not enough. It is the zero value if it is.
	Unmet Reason
}

// Ref is an index into Store.Topics, and one into that topic's Partitions.
type Ref struct{ Topic, Partition int }

// Cut deletes the batches of a partition that end at or before a position.
type Cut struct {
	Ref
	Position int64
	// Piece is the size of the segments into which the rest of a segment is copied, if Position is inside one.
	Piece int64
}

// Reason says why a limit is not met, and what to do about it.
type Reason struct{ Cause, Remedy string }

// The reasons. Only a store that has tried a plan can find the last two.
var (
	UnknownVolume = Reason{"the volume does not report its size", "set the limit in bytes"}
	Mistyped      = Reason{
		"the store is over eight times as large, so the limit may be mistyped and deletes nothing",
		"correct the limit, or lower it in steps, or trim the large topics",
	}
	SmallVolume = Reason{"the volume will be full first", "delete other programs' files, enlarge the volume, or lower the limit"}
	TooMuchKept = Reason{
		"too much is in open transactions, the partitions' newest records, mirrors, or topics that are internal, only compacted or kept for ever",
		"raise the limit, or shrink those",
	}
	NoRoomToCut = Reason{
		"the volume has no room to copy the newer records of a large segment",
		"free as much space as a segment takes, or trim a large partition to its end",
	}
	Behind  = Reason{"records arrive faster than space can be freed", "raise the limit or storage.compaction.rate_bytes, or use fewer partitions or a faster volume"}
	Failing = Reason{"segments cannot be changed or deleted", "see the gateway's log, and check the volume"}
)
