package recovery

import (
	"context"
	"errors"
	"math"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
)

// This file pads a log with messages that readers skip. Padding has two uses, and both keep a log joined to its base.
// Say that the base has the records below offset 100.
//
//   - A power failure cuts the log back to 90. The next record would get offset 90, which the base still has. Ten messages
//     of padding make it get 100 instead.
//   - The log is empty, and ends at 100. After a crash, the server may skip positions, and put the next message at 120.
//     If that were a record, the gap would look like deleted segments. A gap before padding is known to be harmless.
//
// Padding consists of abort markers that belong to no transaction, so a send of it that arrives late does no harm.

const (
	maxPaddingPerSend = 10_000
	// paddingProducer is the producer ID by which padding is recognized. No producer gets it.
	paddingProducer = math.MaxInt64
)

func isPadding(m *message.Message) bool {
	batch, ok := message.Transactional(m)
	return ok && batch.ProducerID == paddingProducer
}

// canPad is false in the batch format, which needs no padding because its messages hold their offsets.
func canPad(f format.Format) bool { return !f.IsBatchFormat() }

// paddingTarget returns the position up to which a truncated log is padded when its loss is accepted, or 0 for no padding.
func (l *LossHandler) paddingTarget(ctx context.Context, finding loss.Finding) (message.Position, error) {
	if finding.Cause != loss.Truncated || !canPad(l.Format) {
		return 0, nil
	}
	verdict, err := l.diagnoser.diagnose(ctx, finding.Shortfall)
	return verdict.PadTo, err
}

// paddingProgress is how far a log has been padded. Say that a log was cut back to 90, and has to reach 100:
//
//	                                       survivingEnd   logEnd   target
//	Before the padding                     90             90       100
//	Ten messages have landed at 90         90             100      100
//	Or the server has skipped to 120       90             130      120
type paddingProgress struct {
	survivingEnd message.Position // where the log ended right after its loss
	logEnd       message.Position // where it ends now
	target       message.Position // where it has to end, at least; never below the start of the last send
}

// nextCount returns how many messages the next send has, or 0 if the padding is complete.
func (p *paddingProgress) nextCount() message.Position {
	switch {
	case p.logEnd < p.target:
		return min(p.target-p.logEnd, maxPaddingPerSend)
	case p.logEnd == p.survivingEnd: // the server may skip positions before its next message, so that must not be a record
		return 1
	}
	return 0
}

// noteSend updates the progress after a send of count messages. reportedStart is where the server has put them, or 0 if
// it does not say. If the target was 100 and the server has skipped ahead to 120, the target becomes 120.
func (p *paddingProgress) noteSend(reportedStart message.Position, count int) {
	sendStart := max(p.logEnd, reportedStart)
	p.target = max(p.target, sendStart)
	p.logEnd = sendStart + message.Position(count)
}

// pad appends padding until the log reaches the target, and returns the shortfall that remains. Say that the log once
// ended at 150, was cut back to 90, and is padded up to 100. The shortfall began at 90, and now begins at 100.
func (l *LossHandler) pad(ctx context.Context, shortfall loss.Shortfall, target message.Position) (loss.Shortfall, error) {
	server := l.IggyLog.Server
	wireFormat := server.Capabilities().Layout
	padding, err := encodePadding(ctx, wireFormat)
	if err != nil {
		return shortfall, err
	}
	progress := paddingProgress{survivingEnd: shortfall.FirstLost, logEnd: shortfall.LogEnd, target: target}
	for count := progress.nextCount(); count > 0; count = progress.nextCount() {
		messages := driver.NewRun(wireFormat)
		for range count {
			padding.Header.Id = message.RandomID()
			messages.Append(&padding)
		}
		receipt, err := server.Send(ctx, l.Partition.IggyTopic, l.Partition.Index, messages)
		if _, recreated := errors.AsType[*driver.Recreated](err); recreated {
			return shortfall, nil // the base belongs to the partition's former log, so the new one needs no padding
		}
		if err != nil {
			return shortfall, part.TranslateUnsent(err)
		}
		progress.noteSend(message.Position(receipt.BaseOffset), len(messages.Entries)) // #nosec G115 -- drivers check offsets
	}
	// The positions below the target are now padding or skipped, so no record will get them. Only those from the target
	// on remain in the shortfall.
	shortfall.FirstLost = progress.target
	shortfall.LogEnd = progress.logEnd
	return shortfall, nil
}

// padEmptyLog appends one message of padding to an empty log. It then polls where the log starts, because the
// server may have skipped positions before that message.
func (c *baseChecker) padEmptyLog(ctx context.Context, logEnd message.Position) error {
	// The log has reached this target already, but nothing was sent since, so pad sends exactly one message.
	nothingLost := loss.Shortfall{FirstLost: logEnd, LogEnd: logEnd}
	if _, err := c.pad(ctx, nothingLost, logEnd); err != nil {
		return err
	}
	return c.pollHead(ctx)
}

func encodePadding(ctx context.Context, wireFormat driver.Layout) (message.Message, error) {
	const timestamp = 0
	marker := record.Marker{ProducerID: paddingProducer}.Batch(timestamp)
	unlimited := message.Limits{MaxRecordBytes: math.MaxInt32, MaxBytes: math.MaxInt32}
	encoded, _, err := driver.EncodeBatch(ctx, wireFormat, marker, unlimited)
	if err != nil {
		return message.Message{}, err
	}
	return encoded.Messages()[0], nil
}
