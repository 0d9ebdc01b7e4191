package share

import (
	"bytes"
	"context"
	"strconv"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

// letter is a dead letter that has been read back.
type letter struct {
	at        int64 // its offset in the dead-letter topic
	writtenAt int64 // its own timestamp
	// The other fields describe its original.
	partition  int32
	offset     int64
	timestamp  int64 // may be unknownTimestamp
	deliveries int16
	rejected   bool
}

// readLetters makes one read of a dead-letter topic's partition, and returns a queue's letters from an offset on. next is
// the offset after the last batch that it has read. It skips the records that cannot be decoded.
func readLetters(ctx context.Context, logs backend.Logs, q queue, id backend.Partition, from int64) (letters []letter, next int64, _ error) {
	data, _, err := logs.Read(ctx, backend.Read{Partition: id, Offset: from, MaxBytes: letterBatchBytes, AtLeastOne: true})
	if err != nil {
		return nil, from, err
	}
	next = from
	for len(data) > 0 {
		b, rest, err := record.Parse(data)
		if err != nil {
			break
		}
		data, next = rest, max(next, b.LastOffset()+1)
		if b.Transactional() { // the gateway has not written it
			continue
		}
		_ = b.Read(ctx, maxOriginalBytes, func(r *record.Record) error {
			l, ok := parseLetter(q, r.Headers)
			l.at, l.writtenAt = b.BaseOffset+int64(r.OffsetDelta), timestampOf(b, r)
			if ok && l.at >= from {
				letters = append(letters, l)
			}
			return nil
		})
	}
	if next == from {
		return nil, from, backend.ErrUnreadable
	}
	return letters, next, ctx.Err()
}

// parseLetter reads the headers that letterBatch.headers has added. ok is false unless they name a job of the queue.
func parseLetter(q queue, headers record.Headers) (_ letter, ok bool) {
	l := letter{partition: -1, offset: -1, timestamp: unknownTimestamp}
	var sameGroup, sameTopic bool
	for headers.Next() {
		name, isOurs := bytes.CutPrefix(headers.Name, []byte(DeadLetterHeader))
		if !isOurs {
			continue
		}
		switch value := headers.Value; string(name) {
		case "group":
			sameGroup = string(value) == q.group
		case "topic":
			sameTopic = string(value) == q.topic
		case "partition":
			l.partition = numberOr[int32](value, -1)
		case "offset":
			l.offset = numberOr[int64](value, -1)
		case "timestamp":
			l.timestamp = numberOr[int64](value, unknownTimestamp)
		case "delivery.count":
			l.deliveries = numberOr[int16](value, 0)
		case "message":
			l.rejected = string(value) == rejectedMessage
		}
	}
	return l, sameGroup && sameTopic && l.partition >= 0 && l.offset >= 0
}

func numberOr[N int16 | int32 | int64](text []byte, fallback N) N {
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil || int64(N(n)) != n {
		return fallback
	}
	return N(n)
}

// matches reports whether the letter's original is still in the log, given the result of readTimestamps. Another record
// can have its offset, as after the topic was recreated.
func (l letter) matches(timestamps map[int64]int64) bool {
	present, exists := timestamps[l.offset]
	return exists && (present == l.timestamp || present == unknownTimestamp || l.timestamp == unknownTimestamp)
}
