package epochs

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

// History says in which leader epoch the records of a partition were appended.
// Epochs and offsets both rise along it. Records before the first entry belong to
// epoch 0. A history is immutable, so readers can use it without a lock.
type History []Start

// Start is the first offset of an epoch.
type Start struct {
	Epoch  int32
	Offset int64
}

// Latest returns the last entry, or the zero value.
func (h History) Latest() Start {
	if len(h) == 0 {
		return Start{}
	}
	return h[len(h)-1]
}

// Begin returns the history in which a later epoch begins at the log end offset end.
// Entries at or after that offset are dropped: they have no records, or have lost them.
func (h History) Begin(epoch int32, end int64) History {
	return append(slices.Clip(h.before(end)), Start{epoch, end})
}

// before returns the entries that begin below an offset.
func (h History) before(offset int64) History {
	for len(h) > 0 && h.Latest().Offset >= offset {
		h = h[:len(h)-1]
	}
	return h
}

// At returns the epoch of the record at an offset.
func (h History) At(offset int64) int32 { return h.before(offset + 1).Latest().Epoch }

// Limit returns the offset at which the epoch of the record at offset ends, or math.MaxInt64 if that is
// the latest epoch.
func (h History) Limit(offset int64) int64 {
	if i := len(h.before(offset + 1)); i < len(h) {
		return h[i].Offset
	}
	return math.MaxInt64
}

// End returns the offset at which an epoch below the current one ends, as OffsetForLeaderEpoch reports it;
// see backend.LeaderEpochs.
func (h History) End(epoch int32, bounds backend.Bounds) backend.EpochEnd {
	found := backend.EpochEnd{Offset: bounds.End}
	for _, e := range h {
		if e.Epoch > epoch {
			found.Offset = min(e.Offset, bounds.End)
			break
		}
		found.Epoch = e.Epoch
	}
	// The epoch is undefined, or the log no longer has a record of it or of an earlier one.
	if epoch < 0 || found.Offset <= bounds.Start {
		return backend.EpochEnd{Epoch: epoch, Offset: bounds.Start}
	}
	return found
}

// Trim drops the entries whose records are all below the log start, and the oldest
// ones beyond maxHistory.
func (h History) Trim(start int64) History {
	return h[max(len(h.before(start+1))-1, len(h)-maxHistory, 0):]
}

// A stored history is a version byte, then an epoch and an offset for each entry,
// big-endian.
const (
	historyVersion   = 1
	historyEntrySize = 4 + 8
)

var errHistory = errors.New("stored leader epoch history is corrupt")

// Encode returns the stored form.
func (h History) Encode() []byte {
	b := []byte{historyVersion}
	for _, e := range h {
		b = binary.BigEndian.AppendUint32(b, uint32(e.Epoch))
		b = binary.BigEndian.AppendUint64(b, uint64(e.Offset))
	}
	return b
}

// DecodeHistory reverses Encode.
func DecodeHistory(b []byte) (History, error) {
	if len(b)%historyEntrySize != 1 || b[0] != historyVersion {
		return nil, errHistory
	}
	var h History
	for entry := range slices.Chunk(b[1:], historyEntrySize) {
		e := Start{int32(binary.BigEndian.Uint32(entry)), int64(binary.BigEndian.Uint64(entry[4:]))}
		if last := h.Latest(); e.Epoch <= last.Epoch || e.Offset < 0 || len(h) > 0 && e.Offset <= last.Offset {
			return nil, errHistory
		}
		h = append(h, e)
	}
	return h, nil
}
