package wal

// A mark is an entry without data. Its position is where the durable part of the segment ended when it was
// appended. One precedes each entry that follows bytes of which this log has no copy, until those are synced and
// an entry has followed them.
//
// Say that a large batch waits for the sync of its segment, that a small one behind it is committed here, and
// that the power fails. Neither was acknowledged. The file system can leave zeros in the place of the large
// one, and a replay would put the small one behind them. That is just how damage to an acknowledged batch
// looks. Only the mark tells the two apart. Once the large batch is synced, both are acknowledged, so another
// mark says that, even if no entry follows.

// Mark adds a mark to the next commit. It returns what Append does.
func (l *Log) Mark(segment Segment, durable int64) *Commit {
	return l.Append(Entry{Segment: segment, Position: durable}, func() {})
}

// Gap is the bytes of a segment from one position up to another.
type Gap struct{ From, To int64 }

// UnsyncedGaps returns, in order, the gaps before entries that were still not durable when the last entry or mark
// was appended. If one of them is lost, nothing that follows it is known to have been acknowledged.
func (b *Backlog) UnsyncedGaps() (gaps []Gap, _ error) {
	var (
		entries []location
		durable int64 // the highest position of a mark
		// marked says that the last entry follows a mark, and followsMark that the next one will.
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
