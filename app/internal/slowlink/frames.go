package slowlink

import "encoding/binary"

// FrameSplitter splits a byte stream into Kafka's size-prefixed frames. It calls Handle for each
// complete frame, with at most its first Keep bytes.
type FrameSplitter struct {
	Keep   int
	Handle func(frame []byte)

	prefix    []byte
	frame     []byte
	remaining int64 // the frame's bytes still to come; valid once prefix is complete
}

// Feed takes the stream's next bytes.
func (s *FrameSplitter) Feed(data []byte) {
	const prefixSize = 4
	for len(data) > 0 {
		if len(s.prefix) < prefixSize {
			s.prefix = append(s.prefix, data[0])
			data = data[1:]
			if len(s.prefix) < prefixSize {
				continue
			}
			s.remaining = int64(binary.BigEndian.Uint32(s.prefix))
		}
		n := int(min(s.remaining, int64(len(data))))
		s.frame = append(s.frame, data[:min(n, s.Keep-len(s.frame))]...)
		s.remaining -= int64(n)
		data = data[n:]
		if s.remaining == 0 {
			s.Handle(s.frame)
			s.prefix, s.frame = s.prefix[:0], s.frame[:0]
		}
	}
}
