package main

import (
	"errors"
	"io"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/zeebo/xxh3"
)

// iggy09 is a session in the protocol of Iggy 0.9. Frames and batches have headers of 256 bytes.
type iggy09 struct {
	client           []byte // 16 random bytes
	session, request uint64
}

const (
	iggy09Version = 11 << 10
	iggy09Header  = 256

	// Positions in the header of a frame.
	atSize, atKind, atClient, atRequest, atOperation, atSession, atCode, atStatus = 48, 60, 128, 168, 176, 184, 196, 216

	kindRequest, kindReply = 5, 8
)

func newIggy09() iggyProtocol { return &iggy09{client: randomBytes(16)} }

func (p *iggy09) header(c iggyCommand, size int) []byte {
	if p.session != 0 {
		p.request++
	}
	h := make([]byte, iggy09Header)
	le.PutUint32(h[atSize:], uint32(iggy09Header+size))
	h[atKind], h[atOperation] = kindRequest, c.operation
	copy(h[atClient:], p.client)
	le.PutUint64(h[atRequest:], p.request)
	le.PutUint64(h[atSession:], p.session)
	if c.operation == iggyRead {
		le.PutUint32(h[atCode:], c.code)
	}
	return h
}

func (*iggy09) receive(c *iggyConn, to iggyCommand) ([]byte, error) {
	header, err := c.buffer.read(c, iggy09Header)
	if err != nil {
		return nil, err
	}
	size, status := le.Uint32(header[atSize:]), le.Uint32(header[atStatus:])
	if header[atKind] != kindReply || size < iggy09Header {
		return nil, errors.New("the server rejected the session; check the credentials, and that it is Iggy 0.8 or 0.9")
	}
	body, err := c.buffer.read(c, size-iggy09Header)
	switch {
	case err != nil:
		return nil, err
	case status != 0:
		return nil, iggyStatus(status)
	case to == iggySend || to.operation == iggyRead:
		return body, nil
	// The response to any other write begins with a list of failures, each an index and a code.
	case len(body) >= 4 && le.Uint32(body) == 0:
		return body[4:], nil
	case len(body) >= 12:
		return nil, iggyStatus(le.Uint32(body[8:]))
	}
	return nil, io.ErrUnexpectedEOF
}

func (p *iggy09) login(c *iggyConn, user, password string) error {
	b := le.AppendUint32(nil, iggy09Version)
	for _, name := range []string{"bench", "1", user, password} {
		b = appendIggyName(b, name)
	}
	body, err := c.call(iggyLogin, le.AppendUint32(b, 0)) // no context
	if err != nil {
		return err
	}
	if len(body) < 4+8 { // the user and the session
		return io.ErrUnexpectedEOF
	}
	p.session = le.Uint64(body[4:])
	return nil
}

// newTopic has the server write each send before it acknowledges, as it does for the gateway.
func (*iggy09) newTopic(name string, partitions uint32) []byte {
	const option = "messages_required_to_save"
	b := appendIggyName(le.AppendUint32(appendIggyID(nil, iggyStream), partitions), name)
	b = append(le.AppendUint32(append(b, byte(iggcon.String)), uint32(len(option))), option...)
	return le.AppendUint32(le.AppendUint32(append(b, byte(iggcon.Uint32)), 4), 1)
}

// messages is a batch.
//
//	header:  u64 partition · u64 base offset · u64 append time · u64 origin time · u64 length · u64 checksum · u32 count
//	message: u64 checksum · 16-byte ID · u32 offset delta · u32 time delta · u32 length of user headers · u32 length of payload · u64 0
func (*iggy09) messages(n int, payload []byte) []byte {
	const messageHeader, atOrigin, atLength, atChecksum, atCount = 48, 24, 32, 40, 48
	length := iggy09Header + n*(messageHeader+len(payload))
	b := make([]byte, iggy09Header, length)
	le.PutUint64(b[atOrigin:], uint64(time.Now().UnixMicro()))
	le.PutUint64(b[atLength:], uint64(length))
	le.PutUint32(b[atCount:], uint32(n))
	// The batch's checksum covers its other fields and the checksums of its messages.
	covered := le.AppendUint32(append([]byte(nil), b[:atChecksum]...), uint32(n))
	for i := range n {
		at := len(b)
		b = le.AppendUint32(append(le.AppendUint64(b, 0), randomBytes(16)...), uint32(i))
		b = le.AppendUint32(le.AppendUint64(b, 0), uint32(len(payload)))
		b = append(le.AppendUint64(b, 0), payload...)
		checksum := xxh3.Hash(b[at+8:])
		le.PutUint64(b[at:], checksum)
		covered = le.AppendUint64(covered, checksum)
	}
	le.PutUint64(b[atChecksum:], xxh3.Hash(covered))
	return b
}
