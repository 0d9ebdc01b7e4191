package journal

import (
	"fmt"

	"go.uber.org/zap"
)

// witness reports that the server has lost records which a waiting gateway had already read, as when it has
// returned to an older snapshot. If the owner has died too, nobody else knows: the journal and the partitions
// are consistent with each other, and the next owner gives out the offsets of the lost records again.
//
// A cluster's lagging node causes no report. Its polls fail with errStale, and a replay follows a barrier.
type witness struct {
	log *zap.Logger
	// generation and last locate the last valid record that was read. generation is 0 if there is none.
	generation, last uint64
}

// remember notes how far a log has been read.
func (w *witness) remember(l *topicLog) {
	if l.state.last != none {
		w.generation = l.number()
		w.last = l.state.last
	}
}

// compare reports a loss if the current generation, which has just been replayed, ends before the remembered record.
func (w *witness) compare(l *topicLog) {
	lostGeneration := l.number() < w.generation
	lostRecords := l.number() == w.generation && l.next <= w.last
	if lostGeneration || lostRecords {
		w.report(fmt.Errorf("%w: topic %s ends at offset %d, but %s had a record at %d", errShort, l.at.Name, l.next, topicName(w.generation), w.last))
	}
}

// report logs a loss, and forgets the lost record, so that the next replay does not report it again.
func (w *witness) report(cause error) {
	w.generation = 0
	w.log.Error("Iggy has lost acknowledged writes, as after a return to an older snapshot or a power failure; "+
		"if the active gateway has stopped too, the latest records and committed offsets may be lost, and their offsets are given out again; "+
		"continue as after a restore", zap.Error(cause))
}
