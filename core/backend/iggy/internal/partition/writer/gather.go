package writer

import (
	"slices"
	"time"
)

// This file makes the writer wait briefly between two sends, so that a producer's requests share one send.
//
// A producer keeps up to five requests in flight, and sends another for each response. Say that a send has just
// answered three of them, and the other two are queued. If the next send left at once, it would miss the three that are
// about to arrive. The requests would go on taking turns in two sets, and each would wait for two round trips. So the
// writer waits until five are queued. If a send takes 4 ms and the producer's next requests arrive 1 ms after it, the
// producer then stores five batches every 5 ms. Only larger batches raise that rate.
//
// A producer of many partitions does not have a batch for each in every request, so most waits for it time out. Even
// such a wait collects some batches and saves sends, so a timeout does not stop the writer from waiting the next time.

const (
	// The writer does not wait after a send that was faster than minSendTimeToGather. Go's timers cannot end so short a
	// wait, and a longer one would leave Iggy idle while the producer works.
	minSendTimeToGather = time.Millisecond
	// A wait ends after maxGatherWait, or once maxGatherBytes are queued.
	maxGatherWait  = 10 * time.Millisecond
	maxGatherBytes = 256 << 10
	// A batch of largeBatchBytes or more suggests that its producer has more batches waiting.
	largeBatchBytes = 8 << 10
)

// lastSend describes the send that the writer has just finished.
type lastSend struct {
	batchCount int
	duration   time.Duration
	hasBacklog bool // its producer seems to have more batches waiting
}

// producerSeemsToHaveMore guesses that more batches are waiting if a send has several, of which at least one is large.
func producerSeemsToHaveMore(batches []*pendingBatch) bool {
	isLarge := func(b *pendingBatch) bool { return len(b.encoded.Bytes) >= largeBatchBytes }
	return len(batches) > 1 && slices.ContainsFunc(batches, isLarge)
}

// gather waits until each batch of the last send has a successor in the queue. It gives up after a quarter of that
// send's duration, or after all of it if the producer has a backlog.
func (q *queue) gather(last lastSend) {
	queuedCount, queuedBytes := q.size()
	expectedCount := queuedCount + last.batchCount
	// A single batch suggests a producer with one request in flight, which a wait would only delay.
	if expectedCount < 2 || last.duration < minSendTimeToGather {
		return
	}
	wait := last.duration / 4
	if last.hasBacklog {
		wait = last.duration
	}
	timeout := time.After(min(wait, maxGatherWait))
	for queuedCount < expectedCount && queuedBytes < maxGatherBytes {
		select {
		case <-q.pushed:
		case <-timeout:
			return
		}
		queuedCount, queuedBytes = q.size()
	}
}

func (q *queue) size() (batchCount, byteCount int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, b := range q.batches {
		byteCount += len(b.encoded.Bytes)
	}
	return len(q.batches), byteCount
}
