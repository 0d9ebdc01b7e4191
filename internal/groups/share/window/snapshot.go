package window

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

// ErrCorrupt is the error of Restore.
var ErrCorrupt = errors.New("corrupt share partition state")

// AppendSnapshot appends what must survive a restart, as signed varints: the start offset, then
// the length, state and delivery count of each span. Locks do not survive, and their deliveries do
// not count: the response may never have reached the member.
func (w *Window) AppendSnapshot(dst []byte) []byte {
	stored := Window{start: w.start, spans: slices.Clone(w.spans)}
	for i := range stored.spans {
		s := &stored.spans[i].status
		if s.state == acquired {
			s.state, s.deliveries = available, s.deliveries-1
		}
		*s = status{state: s.state, deliveries: s.deliveries}
	}
	stored.normalize()
	dst = binary.AppendVarint(dst, stored.start)
	for _, s := range stored.spans {
		for _, field := range [...]int64{s.Len(), int64(s.state), int64(s.deliveries)} {
			dst = binary.AppendVarint(dst, field)
		}
	}
	return dst
}

// Restore returns the window of a snapshot.
func Restore(snapshot []byte) (*Window, error) {
	valid := true
	next := func(least, most int64) int64 {
		value, n := binary.Varint(snapshot)
		if n <= 0 || value < least || value > most {
			valid = false
			return 0
		}
		snapshot = snapshot[n:]
		return value
	}
	w := New(next(0, math.MaxInt64))
	for valid && len(snapshot) > 0 {
		first := w.end()
		r := Range{first, first + next(1, math.MaxInt64-first) - 1}
		s := status{state: state(next(0, int64(exhausted)))} // #nosec G115 -- next checks the range
		s.deliveries = int16(next(0, maxDeliveries))         // #nosec G115 -- next checks the range
		w.spans = append(w.spans, span{r, s})
	}
	if !valid {
		return nil, ErrCorrupt
	}
	w.normalize()
	return w, nil
}
