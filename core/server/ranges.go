package server

import (
	"net"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/internal/filerange"
)

// sendsRanges reports whether the kernel can send parts of files to the connection.
func (c *conn) sendsRanges() bool {
	_, tcp := c.socket.Conn.(*net.TCPConn)
	return tcp && c.listener.transport == nil
}

// writeWithRanges writes a response of which some pieces are ranges.
func (s *socket) writeWithRanges(answer *dispatch.Response) error {
	var unwritten net.Buffers
	for _, piece := range answer.Pieces() {
		switch r := answer.Range(piece); {
		case r == nil:
			unwritten = append(unwritten, piece)
		case r.Memory != nil:
			unwritten = append(unwritten, r.Memory...)
		default:
			if err := s.writePieces(unwritten); err != nil {
				return err
			}
			if err := s.writeRange(r); err != nil {
				return err
			}
			unwritten = unwritten[:0]
		}
	}
	return s.writePieces(unwritten)
}

// writeRange is like write, for a range of a file.
func (s *socket) writeRange(r *filerange.Range) error {
	raw, err := s.Conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beginWrite()
	for {
		n, err := r.Send(raw)
		s.writeBy = s.writing.extend(s.writeBy, n)
		if err == nil || !s.rearmAfter(err) {
			return err
		}
	}
}
