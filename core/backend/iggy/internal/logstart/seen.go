package logstart

import (
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Iggy numbers a log's messages by "position", and Kafka its records by offset. A "mark" (message.Mark) is a place
// between two messages, with the position of the next message and the offset of the next record. If the first two
// messages of a log hold ten records each, the mark after them has the position 2 and the offset 20.

// A start is trusted for MinTTL, plus a second for each ttlRate bytes of the first message, because the
// response that shows the start contains that whole message. After that, it is trusted while the server's
// statistics confirm it.
const (
	MinTTL  = time.Second
	ttlRate = 8 << 20
)

// FirstMessage is what the poll for the start of a log has shown, so that nobody has to repeat it.
type FirstMessage struct {
	Size int64
	// Appended is the server's time in µs. If the message may be a late write of a former gateway, Appended
	// and both marks are zero.
	Appended uint64
	// Before and After are the marks around the message, if it is a batch that Kafka clients get.
	Before, After message.Mark
}

// Seen is where polls have shown a log to start. That can move back, because each node of a cluster deletes
// by itself. The zero value is an unknown start.
type Seen struct {
	// Start is the first position in Iggy as of StartAt. A zero time means unknown.
	Start   message.Position
	StartAt time.Time
	// First is the message at Start, and the zero value if that poll has returned none.
	First FirstMessage
	// Head is the mark at Start if KnowsHead is true, and otherwise the last one that was known.
	Head message.Mark

	doubtedAt, comparedAt time.Time
}

// Observe records the result of a poll that began at a time.
func (s *Seen) Observe(start message.Position, first FirstMessage, began time.Time) (moved bool) {
	moved = start != s.Start
	s.Start, s.StartAt = start, began
	s.First = first
	return moved
}

// Number sets Head, and so gives the start its Kafka offset. That is separate from Observe, because in the batch
// format, finding the offset can take further polls.
func (s *Seen) Number(head message.Mark) { s.Head = head }

// KnowsHead reports whether both the position and the offset of the start are known.
func (s Seen) KnowsHead() bool { return !s.StartAt.IsZero() && s.Head.Position == s.Start }

// TTL returns how long the polled start is trusted without confirmation by the server's statistics.
func (s Seen) TTL() time.Duration { return MinTTL + time.Duration(s.First.Size)*time.Second/ttlRate }

// Expired reports whether the TTL has passed since the poll.
func (s Seen) Expired(now time.Time) bool { return now.Sub(s.StartAt) >= s.TTL() }

// Doubt records a sign that the start has moved. Only a poll that begins later ends the doubt.
func (s *Seen) Doubt(now time.Time) { s.doubtedAt = now }

// StartDoubtedAt returns the time of the last Doubt.
func (s Seen) StartDoubtedAt() time.Time { return s.doubtedAt }

// StartDoubted reports whether the start has not been polled since the last Doubt.
func (s Seen) StartDoubted() bool { return s.StartAt.Before(s.doubtedAt) }

// Compare records the time of a comparison that the caller has made: a poll from the start has shown that this is
// still the same log, and not one that was purged and refilled. began is when that poll began.
func (s *Seen) Compare(began time.Time) { s.comparedAt = began }

// ComparedAt returns the time of the last Compare.
func (s Seen) ComparedAt() time.Time { return s.comparedAt }

// Forget makes the start unknown until the next poll.
func (s *Seen) Forget() { s.StartAt = time.Time{} }

// Truncate records that a truncation of the log has been accepted. It does what Forget does, and also clears Head,
// because other records may now get that offset.
func (s *Seen) Truncate() {
	s.Forget()
	s.Head = message.Mark{}
}
