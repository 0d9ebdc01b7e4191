package recovery

import (
	"context"
	"errors"
	"math"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
)

const (
	// maxPadding is the most messages that are added to a log, and paddingPerSend those of a request.
	maxPadding     = 4 << 20
	paddingPerSend = 10_000
	// paddingProducer is an ID that no producer gets.
	paddingProducer = math.MaxInt64
)

// Padder lets a log in the record format continue at the cut of its base, after it has lost records
// below that. Iggy assigns its offsets, so the base would otherwise lose those records too, and with them
// the keys whose earlier values they have superseded. The padding is abort markers of no transaction.
// Every reader skips them, so a send that arrives late does no harm.
type Padder struct{ Stored *stored.Log }

// pad returns the shortfall of a log that has been padded up to an offset. It changes nothing if that is
// too far, or if other messages have taken the lost offsets. Their writers expect them to be served.
// A server that skips offsets after a crash can begin the padding above the cut, and From is then there.
// A log that ends at the cut gets one message. It may be empty, and such a gap would then look like deleted segments.
func (p *Padder) pad(ctx context.Context, s stored.Shortfall, cut message.Position) (_ stored.Shortfall, err error) {
	if cut < s.From || cut-s.From > maxPadding {
		return s, nil
	}
	if s.From < s.End {
		first, began, err := p.Begins(ctx, s.From)
		if !began {
			return s, err
		}
		cut = max(cut, first)
	}
	log, end := p.Stored, s.End
	layout := log.Server.Capabilities().Layout
	marker, _, err := driver.EncodeBatch(ctx, layout, record.Marker{ProducerID: paddingProducer}.Batch(0), message.Limits{MaxRecordBytes: math.MaxInt32, MaxBytes: math.MaxInt32})
	if err != nil {
		return s, err
	}
	for m := marker.Messages()[0]; end < cut || end == s.From; {
		run := driver.NewRun(layout)
		for range min(max(cut-end, 1), paddingPerSend) {
			m.Header.Id = message.RandomID()
			run.Append(&m)
		}
		receipt, err := log.Server.Send(ctx, log.Partition.At, log.Partition.Index, run)
		if _, recreated := errors.AsType[*driver.Recreated](err); recreated { // the base is that of another log
			return s, nil
		} else if err != nil {
			return s, part.NotSent(err)
		}
		first := max(end, message.Position(receipt.BaseOffset)) // #nosec G115 -- drivers check offsets
		cut, end = max(cut, first), first+message.Position(len(run.Entries))
	}
	return stored.Shortfall{From: cut, End: end}, nil
}

// Anchor gives an empty log one message, which shows where the server continues it.
func (p *Padder) Anchor(ctx context.Context, end message.Position) error {
	_, err := p.pad(ctx, stored.Shortfall{From: end, End: end}, end)
	return err
}

// Begins reports whether the first message from a position on is padding, and where that is. Padding is
// written only where the base reaches the log, so no record is missing before it.
func (p *Padder) Begins(ctx context.Context, at message.Position) (first message.Position, began bool, _ error) {
	polled, err := p.Stored.Peek(ctx, iggcon.OffsetPollingStrategy(uint64(at)), 1) // #nosec G115 -- not negative
	defer polled.Release()
	if len(polled.Messages) == 0 {
		return 0, false, err
	}
	b, ok := message.Transactional(&polled.Messages[0])
	return message.PositionOf(&polled.Messages[0]), ok && b.ProducerID == paddingProducer, nil
}
