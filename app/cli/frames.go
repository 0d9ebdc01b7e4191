package cli

import "encoding/binary"

// frameSplitter splits a byte stream into Kafka's size-prefixed frames. It calls handle for each
// complete frame, with at most its first keep bytes.
type frameSplitter struct {
	keep   int
	handle func(frame []byte)

	prefix    []byte
	frame     []byte
	remaining int64 // the frame's bytes still to come; valid once prefix is complete
}

func (s *frameSplitter) feed(data []byte) {
	const prefixSize = 4
	for len(data) > 0 {
		if len(s.prefix) < prefixSize {
			if s.prefix, data = append(s.prefix, data[0]), data[1:]; len(s.prefix) < prefixSize {
				continue
			}
			s.remaining = int64(binary.BigEndian.Uint32(s.prefix))
		}
		n := int(min(s.remaining, int64(len(data))))
		s.frame = append(s.frame, data[:min(n, s.keep-len(s.frame))]...)
		if s.remaining, data = s.remaining-int64(n), data[n:]; s.remaining == 0 {
			s.handle(s.frame)
			s.prefix, s.frame = s.prefix[:0], s.frame[:0]
		}
	}
}
