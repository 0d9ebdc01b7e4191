package embedded

import (
	"fmt"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/util/lists"
)

// indexInterval is the minimum number of bytes between a segment's index
// entries. Batches between entries are found by reading headers.
const indexInterval = 64 << 10

// segment is one file of a partition's log. The lock partition.mu guards the fields that change,
// unless their comment names another lock. "The metadata" is the key-value store that describes the
// segments.
type segment struct {
	base int64 // offset of its first record, and part of its name
	// generation is 0 for a file written by appends. Each rewrite, by compaction or repair,
	// increments it.
	generation uint32
	name       string // path
	// logPosition is the byte position of the segment in the whole log. Only differences between such
	// positions have a meaning: they give the number of bytes available to a fetch.
	logPosition int64

	size        int64 // valid bytes; the file may be longer after a failed write
	visibleSize int64 // bytes that readers may see
	next        int64 // offset after the last record
	maxTime     int64 // largest timestamp, ms; −1: none
	// visibleMaxTime is the largest timestamp that readers may see.
	visibleMaxTime int64
	created        int64 // creation time, in Unix milliseconds

	// sizeAtOpen is the number of bytes that were already in the file when the store opened. Reads
	// check the CRCs of those batches, which may have been damaged since they were written.
	sizeAtOpen int64

	// firstTime is the largest timestamp of the first batch, once firstKnown is set.
	// The partition's write lock, w, guards both.
	firstTime  int64
	firstKnown bool

	unsavedIndex   []indexEntry // index entries that are not in the metadata yet
	lastIndexedPos int64        // position of the last entry; the first batch needs none
	sealed         bool         // it gets no more appends; they go to a later segment
	inMetadata     bool         // the metadata describes the whole sealed segment (segmentValue)

	// logged has the batches that the shared log has committed, but that are not visible yet.
	logged []loggedBatch
	// sharedBytes counts what has gone to the shared log since the last early sync; w guards it.
	sharedBytes int64

	slot        slot        // holds the open file, if any; has its own lock
	errorLogged atomic.Bool // a read error has been logged
}

// add updates the segment's size, offsets and index for an appended batch.
func (g *segment) add(offset, size, next, maxTime int64) {
	if g.size-g.lastIndexedPos >= indexInterval {
		g.unsavedIndex = append(g.unsavedIndex, indexEntry{offset: offset, pos: g.size, maxTime: g.maxTime})
		g.lastIndexedPos = g.size
	}
	g.size += size
	g.next = next
	g.maxTime = max(g.maxTime, maxTime)
}

// addBatch calls add with the offsets, size and largest timestamp of a parsed batch.
func (g *segment) addBatch(b *record.Batch) {
	latest := b.MaxTimestamp
	if b.Count == 0 {
		latest = -1 // an empty batch has no record with that timestamp
	}
	g.add(b.BaseOffset, int64(len(b.Bytes)), b.LastOffset()+1, latest)
}

// makeVisible makes the first size bytes visible to readers.
func (g *segment) makeVisible(size, maxTime int64) {
	g.visibleSize, g.visibleMaxTime = max(g.visibleSize, size), max(g.visibleMaxTime, maxTime)
}

func (g *segment) value() segmentValue {
	return segmentValue{next: g.next, size: g.size, maxTime: g.maxTime, created: g.created}
}

func (g *segment) holds(offset int64) bool { return g.base <= offset && offset < g.next }

func (g *segment) id() segmentID { return segmentID{g.base, g.generation} }

// sizeOf returns the total size of the segments in bytes.
func sizeOf(segments []*segment) int64 {
	return lists.Sum(segments, func(g *segment) int64 { return g.size })
}

// segmentFile is the name of a segment's file in the topic's directory.
func segmentFile(partition int32, base int64, generation uint32) string {
	if generation == 0 {
		return fmt.Sprintf("%d-%020d.log", partition, base)
	}
	return fmt.Sprintf("%d-%020d.%d.log", partition, base, generation)
}

// parseSegmentFile is the reverse of segmentFile; ok is false for other names.
func parseSegmentFile(name string) (partition int32, base int64, generation uint32, ok bool) {
	// Sscanf's error is ignored, because a valid name may have no generation. The name is validated
	// by formatting the results again and comparing.
	_, _ = fmt.Sscanf(name, "%d-%d.%d.log", &partition, &base, &generation)
	return partition, base, generation, partition >= 0 && segmentFile(partition, base, generation) == name
}
