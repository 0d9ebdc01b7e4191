package state

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// This file has the notes with which a run resumes its background comparison of a mirror's records with the source's,
// and with which it remembers the offsets at which compaction may explain a difference.

// Pass is one comparison of a partition's records. The zero value has not begun.
type Pass struct {
	// BeganAtMs is when the pass began, in Unix milliseconds. End is the source's last stable offset at that time.
	BeganAtMs, End int64
	// Next is the offset from which the pass continues.
	Next int64
	// SourceHasGaps says that the source has removed records that the target has, so that the keys must be compared too.
	SourceHasGaps bool
}

// ComparisonProgress is how far the records of a partition have been compared.
type ComparisonProgress struct {
	// ComparedAsOfMs is when the last complete pass began, or 0.
	ComparedAsOfMs int64
	Pass           Pass
}

// ComparisonProgressNote is the key of a topic's note with a partition's ComparisonProgress.
func ComparisonProgressNote(partition int32) string {
	return "compared " + strconv.Itoa(int(partition))
}

// ComparisonErrorNote is the key of a topic's note on why a partition's records cannot be compared.
func ComparisonErrorNote(partition int32) string { return "uncompared " + strconv.Itoa(int(partition)) }

// String returns the value of the note.
func (c ComparisonProgress) String() string {
	return fmt.Sprint(c.ComparedAsOfMs, c.Pass.BeganAtMs, c.Pass.End, c.Pass.Next, c.Pass.SourceHasGaps)
}

// ComparisonProgress returns the progress of a partition. If its note is missing or unreadable, it returns the zero
// value, which means that nothing has been compared.
func (t *Topic) ComparisonProgress(partition int32) (c ComparisonProgress) {
	note := t.Notes[ComparisonProgressNote(partition)]
	_, err := fmt.Sscan(note, &c.ComparedAsOfMs, &c.Pass.BeganAtMs, &c.Pass.End, &c.Pass.Next, &c.Pass.SourceHasGaps)
	if err != nil {
		return ComparisonProgress{}
	}
	return c
}

// CompactedNote is the key of a note that a topic has if its cleanup.policy includes compact, or once did. While either
// side compacts the topic, the value is StillCompacted. Afterwards it is the result of CompactedUntil.
const (
	CompactedNote  = "compacted"
	StillCompacted = "still"
)

// CompactedUntil returns the CompactedNote of a topic that neither side compacts any more. ends are the source's log
// end offsets at that time, by partition. The value lists them, as in "500 0 73".
func CompactedUntil(ends []int64) string { return strings.Trim(fmt.Sprint(ends), "[]") }

// CompactedBelow returns the source offset below which either side may have compacted a partition.
func (t *Topic) CompactedBelow(partition int32) int64 {
	for field := range strings.FieldsSeq(t.Notes[CompactedNote]) {
		end, err := strconv.ParseInt(field, 10, 64)
		if err != nil { // the value is StillCompacted
			return math.MaxInt64
		}
		if partition == 0 {
			return end
		}
		partition--
	}
	return 0
}
