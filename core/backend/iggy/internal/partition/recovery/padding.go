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
func (l *LossHandler) canPad() bool { return !l.Format.IsBatchFormat() }

// paddingTarget returns the position up to which a truncated log is padded when its loss is accepted, or 0 for no padding.
func (l *LossHandler) paddingTarget(ctx context.Context, finding loss.Finding) (message.Position, error) {
	if finding.Cause != loss.Truncated || !l.canPad() {
		return 0, nil
	}
	verdict, err := l.diagnose(ctx, finding.Shortfall)
	return verdict.PadTo, err
}

// pad appends padding until the log reaches the target. It returns the shortfall with FirstLost moved to the target, and
// with the log's new end. So if the positions from 90 on were lost and the target is 100, only those from 100 on still are.
//
// Two rules make sure that any skipped positions lie before padding, and not before a record:
//   - A log that has got no message since its loss gets one, even if it is at the target already.
//   - If the server puts a send beyond the target, the start of that send becomes the target. With the target 100 and
//     a send that lands at 120, the remaining shortfall begins at 120.
func (l *LossHandler) pad(ctx context.Context, shortfall loss.Shortfall, target message.Position) (loss.Shortfall, error) {
	server := l.IggyLog.Server
	wireFormat := server.Capabilities().Layout
	padding, err := encodePadding(ctx, wireFormat)
	if err != nil {
		return shortfall, err
	}
	logEnd := shortfall.LogEnd
	noMessageSinceLoss := func() bool { return logEnd == shortfall.FirstLost }
	for logEnd < target || noMessageSinceLoss() {
		count := min(max(target-logEnd, 1), maxPaddingPerSend)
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
		// The send begins at logEnd, unless the server's response shows that it has skipped positions.
		sendStart := max(logEnd, message.Position(receipt.BaseOffset)) // #nosec G115 -- drivers check offsets
		target = max(target, sendStart)
		logEnd = sendStart + message.Position(len(messages.Entries))
	}
	shortfall.FirstLost, shortfall.LogEnd = target, logEnd
	return shortfall, nil
}

// padEmptyLog appends one message of padding to an empty log, by the first rule of pad. It then polls where the log
// starts, because the server may have skipped positions before that message.
func (l *LossHandler) padEmptyLog(ctx context.Context, logEnd message.Position) error {
	nothingLost := loss.Shortfall{FirstLost: logEnd, LogEnd: logEnd}
	if _, err := l.pad(ctx, nothingLost, logEnd); err != nil {
		return err
	}
	return l.pollHead(ctx)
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
