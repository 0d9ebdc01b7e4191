// Package frame reads and writes the frames that Iggy has used since server 0.9: a
// 256-byte header and a body. It does not interpret bodies, whose layouts change with
// the protocol version. All integers are little-endian.
package frame

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// HeaderSize is the length of a frame's header, in bytes.
const HeaderSize = 256

// Positions of the header's fields.
const (
	sizeAt = 48 // u32, including the header
	kindAt = 60

	requestClientAt      = 128
	requestStampAt       = 144
	requestNumberAt      = 168
	requestOperationAt   = 176
	requestSessionAt     = 184
	requestCodeAt        = 196
	requestIncarnationAt = 200
	requestMetadataOpAt  = 216

	replyNumberAt      = 200
	replyStatusAt      = 216
	replyCommittedAt   = 220
	replyIncarnationAt = 224

	evictionMaxAt    = 144
	evictionMinAt    = 148
	evictionReasonAt = 255
)

// Kinds of frames.
const (
	kindRequest  = 5
	kindReply    = 8
	kindEviction = 13
)

// Operation is the type of a request. Every operation but Read changes the server's state.
type Operation uint8

// The operations that all protocol versions share.
const (
	// Register authenticates and opens a session.
	Register Operation = 1
	// Read is a request that is not replicated. Command.Code says which.
	Read Operation = 2
)

// Command identifies what a request asks for.
type Command struct {
	Operation Operation
	Code      uint32 // only for Read

	// The other fields are zero before server 0.10.

	// Stamp is random for a session or metadata write, and the same when that is repeated.
	Stamp [16]byte
	// Context belongs to sends, polls and consumer offsets.
	Context Context
}

// Context says which incarnation of a partition a request is for. A recreated partition rejects the request.
type Context struct {
	// Incarnation changes when the partition is recreated.
	Incarnation uint64
	// MetadataOp is the position in the metadata log that the node must have reached.
	MetadataOp uint64
}

// Ping needs no session and has no body.
var Ping = Command{Operation: Read, Code: 1}

// Sender identifies a request and its session.
type Sender struct {
	// Client is random and not zero.
	Client [16]byte
	// Session is 0 until the client has registered.
	Session uint64
	// Number increases with each request. It is 0 for Register.
	Number uint64
}

// New returns a frame with an empty header and the capacity for a body. The caller
// appends the body and then calls Seal.
func New(body int) []byte { return make([]byte, HeaderSize, HeaderSize+body) }

// Seal writes the header of a request whose body is complete, or ends with the payload.
func Seal(request []byte, c Command, from Sender, payload ...[]byte) {
	size := len(request)
	for _, part := range payload {
		size += len(part)
	}
	le := binary.LittleEndian
	clear(request[:HeaderSize])
	le.PutUint32(request[sizeAt:], uint32(size))
	request[kindAt] = kindRequest
	copy(request[requestClientAt:], from.Client[:])
	le.PutUint64(request[requestNumberAt:], from.Number)
	request[requestOperationAt] = byte(c.Operation)
	le.PutUint64(request[requestSessionAt:], from.Session)
	le.PutUint32(request[requestCodeAt:], c.Code)
	copy(request[requestStampAt:], c.Stamp[:])
	le.PutUint64(request[requestIncarnationAt:], c.Context.Incarnation)
	le.PutUint64(request[requestMetadataOpAt:], c.Context.MetadataOp)
}

// ParseRequest is the reverse of Seal, without the sender's identity and the stamp. ok is false if the
// HeaderSize bytes are not the header of a request.
func ParseRequest(header []byte) (c Command, number uint64, bodySize int64, ok bool) {
	le := binary.LittleEndian
	c = Command{
		Operation: Operation(header[requestOperationAt]), Code: le.Uint32(header[requestCodeAt:]),
		Context: Context{Incarnation: le.Uint64(header[requestIncarnationAt:]), MetadataOp: le.Uint64(header[requestMetadataOpAt:])},
	}
	bodySize = int64(le.Uint32(header[sizeAt:])) - HeaderSize
	return c, le.Uint64(header[requestNumberAt:]), bodySize, header[kindAt] == kindRequest && bodySize >= 0
}

// ErrMalformed means that the bytes are not a frame that a server sends to a client.
var ErrMalformed = errors.New("malformed frame")

// Reply is the header of a response.
type Reply struct {
	// Number is that of the request.
	Number uint64
	// Status is an Iggy error code if the server rejected the request before executing it.
	Status   uint32
	BodySize int64

	// The other fields mean nothing before server 0.10.

	// Committed proves that the result is final.
	Committed bool
	// Incarnation is that of the partition that executed the request.
	Incarnation uint64
}

// ParseReply reads a header of HeaderSize bytes. The error is an *Eviction or wraps
// ErrMalformed.
func ParseReply(header []byte) (Reply, error) {
	le := binary.LittleEndian
	size := int64(le.Uint32(header[sizeAt:]))
	switch kind := header[kindAt]; {
	case size < HeaderSize:
		return Reply{}, fmt.Errorf("%w: size %d", ErrMalformed, size)
	case kind == kindEviction:
		return Reply{}, &Eviction{
			Reason: Reason(header[evictionReasonAt]),
			Min:    Version(le.Uint32(header[evictionMinAt:])),
			Max:    Version(le.Uint32(header[evictionMaxAt:])),
		}
	case kind != kindReply:
		return Reply{}, fmt.Errorf("%w: kind %d", ErrMalformed, kind)
	}
	return Reply{
		Number: le.Uint64(header[replyNumberAt:]), Status: le.Uint32(header[replyStatusAt:]), BodySize: size - HeaderSize,
		Committed: header[replyCommittedAt] == 1, Incarnation: le.Uint64(header[replyIncarnationAt:]),
	}, nil
}

// SetSender replaces the sender of a sealed request.
func SetSender(request []byte, from Sender) {
	copy(request[requestClientAt:], from.Client[:])
	binary.LittleEndian.PutUint64(request[requestNumberAt:], from.Number)
	binary.LittleEndian.PutUint64(request[requestSessionAt:], from.Session)
}
