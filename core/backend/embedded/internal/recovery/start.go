package recovery

import (
	"fmt"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
)

// This file finds the records that are missing at a log's start.
//
// Retention, DeleteRecords and the size limit all store a log's new start before they delete a file, and compaction
// never moves it. So if a log's files begin later than its metadata says, it has lost records. That must be reported,
// because clients cannot tell it from retention, and a replica would delete its own copies. The next checkpoint
// stores the later start, which erases the evidence. The loss therefore gets a key of its own, which stays until the
// files are back or an operator accepts the loss.

// startFacts are what is known of where a log begins.
type startFacts struct {
	// reported is the loss that an earlier recovery has found.
	reported schema.LostStart
	// expected is the log start offset according to the metadata, and trimmed the one that DeleteRecords has set.
	expected, trimmed int64
	// head is the base offset of the first segment that has a file, or else the log end offset.
	head int64
}

// lost returns the loss that is to be reported from now on. It shrinks the earlier loss if files have been restored,
// and extends it if more are missing. For example, after a loss of the offsets 0 to 99, a first file at offset 40
// leaves 0 to 39, and one at offset 150 makes it 0 to 149.
func (f startFacts) lost() schema.LostStart {
	lost := f.reported
	if f.head < lost.To { // files are back
		lost.To = f.head
		if f.head <= max(lost.From, f.trimmed) {
			lost = schema.LostStart{}
		}
	}
	if f.head <= f.expected {
		return lost
	}
	if !lost.Any() {
		lost.From = f.expected
	}
	lost.To = f.head
	return lost
}

// expectedStart returns the log start offset according to the metadata.
func (f *storedPartition) expectedStart() int64 {
	start := f.start
	if f.state != nil {
		start = max(start, f.state.Start)
	}
	// After a split by the size limit, the metadata lists the new first segment before a checkpoint has its start
	// offset.
	if bases := f.recordedBases(); len(bases) > 0 {
		start = max(start, bases[0])
	}
	return start
}

// judgeStart updates lostStart once the segments and the log end offset are known.
func (r *recovery) judgeStart() {
	facts := startFacts{reported: r.lostStart, expected: r.expected, trimmed: r.start, head: r.offsets.Next}
	if len(r.segments) > 0 {
		facts.head = r.segments[0].Base
	}
	r.lostStart = facts.lost()
	r.changed = r.changed || r.lostStart != facts.reported
	if facts.head > facts.expected {
		r.Dir.ReportSegment(r.p.ID(), r.p.Topic.Dir, fmt.Sprintf("its first records are lost (offsets %d to %d)", facts.expected, facts.head-1),
			"go on without them; the gateway reports that until their files are back, or you run topics accept-loss")
	}
	if r.lostStart.Any() {
		r.logger().Error("a partition has lost its first records, although nothing has deleted them; a power failure without storage.sync can cause that; "+
			"restore their files, or see topics accept-loss",
			zap.Int64("first", r.lostStart.From), zap.Int64("last", r.lostStart.To-1), zap.String("directory", r.p.Topic.Dir))
	}
}
