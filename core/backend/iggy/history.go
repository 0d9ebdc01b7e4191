package iggy

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
)

// maxHistory bounds the entries of a stored history. The records of the entries
// that are dropped count as epoch 0, which never makes a consumer rewind.
const maxHistory = 32

// history says in which leader epoch the records of a partition were appended.
// Epochs and offsets both rise along it. Records before the first entry belong to
// epoch 0. A history is immutable, so readers can use it without a lock.
type history []epochStart

// epochStart is the first offset of an epoch.
type epochStart struct {
	epoch  int32
	offset int64
}

func (h history) latest() epochStart {
	if len(h) == 0 {
		return epochStart{}
	}
	return h[len(h)-1]
}

// begin returns the history of a log that ends at an offset, in a later epoch.
// Entries at or after the offset go: they have no records, or have lost them.
func (h history) begin(epoch int32, end int64) history {
	return append(slices.Clip(h.before(end)), epochStart{epoch, end})
}

// before returns the entries that begin below an offset.
func (h history) before(offset int64) history {
	for len(h) > 0 && h.latest().offset >= offset {
		h = h[:len(h)-1]
	}
	return h
}

// at returns the epoch of the record at an offset.
func (h history) at(offset int64) int32 { return h.before(offset + 1).latest().epoch }

// limit returns where the epoch of the record at an offset ends; math.MaxInt64 for the latest.
func (h history) limit(offset int64) int64 {
	if i := len(h.before(offset + 1)); i < len(h) {
		return h[i].offset
	}
	return math.MaxInt64
}

// end is backend.LeaderEpochs.EpochEnd for an epoch below the current one.
func (h history) end(epoch int32, bounds backend.Bounds) backend.EpochEnd {
	found := backend.EpochEnd{Offset: bounds.End}
	for _, e := range h {
		if e.epoch > epoch {
			found.Offset = min(e.offset, bounds.End)
			break
		}
		found.Epoch = e.epoch
	}
	if epoch < 0 || found.Offset <= bounds.Start {
		return backend.EpochEnd{Epoch: epoch, Offset: bounds.Start}
	}
	return found
}

// trim drops the entries whose records are all below the log start, and the oldest
// ones beyond maxHistory.
func (h history) trim(start int64) history {
	return h[max(len(h.before(start+1))-1, len(h)-maxHistory, 0):]
}

// A stored history is a version byte, then an epoch and an offset for each entry,
// big-endian.
const (
	historyVersion   = 1
	historyEntrySize = 4 + 8
)

var errHistory = errors.New("stored leader epoch history is corrupt")

func (h history) encode() []byte {
	b := []byte{historyVersion}
	for _, e := range h {
		b = binary.BigEndian.AppendUint32(b, uint32(e.epoch))
		b = binary.BigEndian.AppendUint64(b, uint64(e.offset))
	}
	return b
}

func decodeHistory(b []byte) (history, error) {
	if len(b)%historyEntrySize != 1 || b[0] != historyVersion {
		return nil, errHistory
	}
	var h history
	for entry := range slices.Chunk(b[1:], historyEntrySize) {
		e := epochStart{int32(binary.BigEndian.Uint32(entry)), int64(binary.BigEndian.Uint64(entry[4:]))}
		if last := h.latest(); e.epoch <= last.epoch || e.offset < 0 || len(h) > 0 && e.offset <= last.offset {
			return nil, errHistory
		}
		h = append(h, e)
	}
	return h, nil
}
