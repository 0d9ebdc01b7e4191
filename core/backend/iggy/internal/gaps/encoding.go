package gaps

import (
	"encoding/binary"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Encode returns the stored form of ascending ranges, which is nil for none. Each range
// is two uvarints: the distance from the previous range, and its length.
func Encode(ranges []Range) []byte {
	var b []byte
	last := message.Position(0)
	for _, r := range ranges {
		b = binary.AppendUvarint(b, uint64(r.First-last))
		b = binary.AppendUvarint(b, uint64(r.Next-r.First))
		last = r.Next
	}
	return b
}

// Decode reverses Encode. Its error matches backend.ErrStorage.
func Decode(b []byte) (ranges []Range, err error) {
	last := message.Position(0)
	for len(b) > 0 {
		distance, n := binary.Uvarint(b)
		length, m := binary.Uvarint(b[max(n, 0):])
		r := Range{First: last + message.Position(distance), Next: last + message.Position(distance) + message.Position(length)}
		if n <= 0 || m <= 0 || r.First < last || r.Next <= r.First {
			return nil, fmt.Errorf("%w: offset ranges in the journal are corrupt", backend.ErrStorage)
		}
		ranges = append(ranges, r)
		last = r.Next
		b = b[n+m:]
	}
	return ranges, nil
}
