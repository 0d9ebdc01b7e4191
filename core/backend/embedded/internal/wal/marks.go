package wal

// This file lets recovery tell an interrupted write from damage to acknowledged records.
//
// A batch becomes durable in one of two ways. A small batch is copied into this log. A large one is not, and
// waits for a sync of its own segment. So the log's entries for a segment can have gaps.
//
// Say that a large batch is waiting for its sync, that the small batch after it is committed to this log, and
// that the power fails. Neither batch was acknowledged, so both may be dropped. But the file system can leave
// zeros in place of the large batch, and a replay would write the small one after them. Recovery would then
// find invalid bytes before a valid batch, which is exactly how damage to an acknowledged batch looks.
//
// A mark tells the two cases apart. It is an entry without data, whose position is the end of the segment's
// durable part at the time of the mark. After a large batch, package durability writes a mark before each
// entry, until that batch is synced and one more entry has followed. A gap above the highest mark was never
// known to be synced, so the replay may end the segment there.
//
// Once the large batch is synced, both batches are acknowledged, and must no longer be dropped in silence.
// Another mark therefore records that sync, even if no entry follows.

// Mark adds to the next commit a mark which says that the first durable bytes of the segment are synced. Its
// result is that of Append.
func (l *Log) Mark(segment Segment, durable int64) *Commit {
	return l.Append(Entry{Segment: segment, Position: durable}, func() {})
}

// Gap is a range of a segment's bytes of which the log has no copy. To is exclusive.
type Gap struct{ From, To int64 }

// UnsyncedGaps returns, in order, the gaps between the segment's entries that lie above its highest mark. Their large
// batches were not known to be synced when the last entry or mark was appended. If one of them is lost, nothing that
// follows it is known to have been acknowledged.
func (b *Backlog) UnsyncedGaps() (gaps []Gap, _ error) {
	var (
		entries []location
		durable int64 // the highest position of a mark
		// followsMark is set if a mark has been read since the latest entry. marked is set if the latest entry came
		// right after a mark. An entry without a mark before it shows that all earlier large batches were synced. So
		// there can be unsynced gaps only if the last entry is marked.
		marked, followsMark bool
	)
	for _, f := range b.files {
		c, err := f.load()
		if err != nil {
			return nil, err
		}
		for _, at := range c.entries[b.Segment] {
			if at.size == 0 {
				durable = max(durable, at.position)
				followsMark = true
				continue
			}
			entries = append(entries, at)
			marked, followsMark = followsMark, false
		}
	}
	if !marked || b.damaged { // a damaged log may have lost the entries that would prove more
		return nil, nil
	}
	for _, at := range entries {
		if at.position > durable {
			gaps = append(gaps, Gap{durable, at.position})
		}
		durable = max(durable, at.position+int64(at.size))
	}
	return gaps, nil
}
