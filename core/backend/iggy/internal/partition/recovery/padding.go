package recovery

import (
	"context"
	"errors"
	"math"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
)

// This file pads a truncated log. Say that a base has the records below offset 100, and that a power failure cuts the
// log back to 90. In the record format an offset is a position, so the next record would get offset 90, which the base
// still has. Ten messages of padding make it get 100 instead. Package loss decides when a log needs that, and accept.go
// and bases.go call pad.
//
// Padding consists of abort markers that belong to no transaction. Every reader skips them, so a send of padding that
// arrives late does no harm.

// The size of a send of padding, and the producer ID by which padding is recognized.
const (
	paddingPerSend = 10_000
	// paddingProducer is an ID that no producer gets.
	paddingProducer = math.MaxInt64
)

func isPadding(m *message.Message) bool {
	b, ok := message.Transactional(m)
	return ok && b.ProducerID == paddingProducer
}

// canPad reports whether the log can need padding. The batch format does not, because its messages hold
// their offsets.
func (l *LossHandler) canPad() bool { return !l.Format.IsBatchFormat() }

// planPadding returns the position up to which a truncated log is padded when its loss is accepted, or 0.
func (l *LossHandler) planPadding(ctx context.Context, found loss.Finding) (message.Position, error) {
	if found.Cause != loss.Truncated || !l.canPad() {
		return 0, nil
	}
	v, err := l.diagnose(ctx, found.Shortfall)
	return v.PadTo, err
}

// pad appends padding to a log that ends at s.LogEnd, until it reaches the target position, which is the parameter to.
// It returns the part of the loss that remains, which begins at the target.
//
// After a crash, the server may skip positions before the next message, and that gap would later look like deleted
// segments. So pad lets the gap arise before a message of padding, by two rules:
//   - A log without any message since the loss (it ends at s.FirstLost) gets one, even if it has reached the target.
//   - If the server puts a send beyond the target, the start of that send becomes the target. With the target 100 and
//     a send that lands at 120, the remaining loss begins at 120.
func (l *LossHandler) pad(ctx context.Context, s loss.Shortfall, to message.Position) (loss.Shortfall, error) {
	server := l.IggyLog.Server
	layout := server.Capabilities().Layout                        // this server's wire format
	marker := record.Marker{ProducerID: paddingProducer}.Batch(0) // with the timestamp 0
	unlimited := message.Limits{MaxRecordBytes: math.MaxInt32, MaxBytes: math.MaxInt32}
	encoded, _, err := driver.EncodeBatch(ctx, layout, marker, unlimited)
	if err != nil {
		return s, err
	}
	m := encoded.Messages()[0]
	end := s.LogEnd
	for end < to || end == s.FirstLost {
		run := driver.NewRun(layout)
		for range min(max(to-end, 1), paddingPerSend) {
			m.Header.Id = message.RandomID()
			run.Append(&m)
		}
		receipt, err := server.Send(ctx, l.Partition.IggyTopic, l.Partition.Index, run)
		if _, recreated := errors.AsType[*driver.Recreated](err); recreated {
			return s, nil // the base belongs to the former log, so the new one needs no padding
		}
		if err != nil {
			return s, part.TranslateUnsent(err)
		}
		// The send begins at end, unless the receipt shows that the server has skipped positions.
		first := max(end, message.Position(receipt.BaseOffset)) // #nosec G115 -- drivers check offsets
		to = max(to, first)
		end = first + message.Position(len(run.Entries))
	}
	s.FirstLost, s.LogEnd = to, end
	return s, nil
}
