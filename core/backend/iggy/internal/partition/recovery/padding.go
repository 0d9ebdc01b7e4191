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

// Padding is abort markers of no transaction. Every reader skips them, so a send that arrives late does
// no harm. Package loss decides when a log needs it.
const (
	paddingPerSend = 10_000
	// paddingProducer is an ID that no producer gets.
	paddingProducer = math.MaxInt64
)

func isPadding(m *message.Message) bool {
	b, ok := message.Transactional(m)
	return ok && b.ProducerID == paddingProducer
}

// pads is false in the batch format, whose messages hold their offsets.
func (r *Loss) pads() bool { return !r.Format.Conditional() }

// planPadding returns the position up to which a truncated log is padded when its loss is accepted, or 0.
func (r *Loss) planPadding(ctx context.Context, found loss.Finding) (message.Position, error) {
	if found.Cause != loss.Truncated || !r.pads() {
		return 0, nil
	}
	v, err := r.diagnose(ctx, found.Shortfall)
	return v.PadTo, err
}

// pad fills a log that has lost its messages from a position on up to another, and with at least one
// message. It returns the shortfall that is left. A server that skips offsets after a crash can begin the
// padding above to, and From is then there.
func (r *Loss) pad(ctx context.Context, s loss.Shortfall, to message.Position) (loss.Shortfall, error) {
	server, end := r.Stored.Server, s.End
	layout := server.Capabilities().Layout
	marker, _, err := driver.EncodeBatch(ctx, layout, record.Marker{ProducerID: paddingProducer}.Batch(0), message.Limits{MaxRecordBytes: math.MaxInt32, MaxBytes: math.MaxInt32})
	if err != nil {
		return s, err
	}
	for m := marker.Messages()[0]; end < to || end == s.From; {
		run := driver.NewRun(layout)
		for range min(max(to-end, 1), paddingPerSend) {
			m.Header.Id = message.RandomID()
			run.Append(&m)
		}
		receipt, err := server.Send(ctx, r.Partition.At, r.Partition.Index, run)
		if _, recreated := errors.AsType[*driver.Recreated](err); recreated { // the base is that of another log
			return s, nil
		} else if err != nil {
			return s, part.NotSent(err)
		}
		first := max(end, message.Position(receipt.BaseOffset)) // #nosec G115 -- drivers check offsets
		to, end = max(to, first), first+message.Position(len(run.Entries))
	}
	s.From, s.End = to, end
	return s, nil
}
