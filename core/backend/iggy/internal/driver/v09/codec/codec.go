// Package codec encodes the request bodies and decodes the response bodies of Iggy's
// protocol 0.11, which server 0.9 speaks. It does no I/O.
//
// An encoder returns a whole frame whose header is still to be sealed. A decoder checks
// every length, allocates at most a small multiple of its input, and returns an error
// that wraps ErrMalformed. Bytes after the last known field are ignored.
//
// Names must have 1 to MaxName bytes; callers check that.
package codec

import "github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/frame"

// Protocol is the version that this package implements.
const Protocol frame.Version = 11 << 10

// MaxName is the maximum length of a name, a password or a token, in bytes.
const MaxName = 255

// Request is an encoded request.
type Request struct {
	Command frame.Command
	Frame   []byte
}

// Codes of frame.Read.
const (
	codeGetStats        = 10
	codeDescribeOptions = 13
	codeGetMe           = 20
	codeGetClients      = 22
	codeGetUser         = 31
	codeGetUsers        = 32
	codePoll            = 100
	codeGetStream       = 200
	codeGetTopic        = 300
	codeGetTopics       = 301
)

// Replicated operations.
const (
	opCreateStream         frame.Operation = 128
	opCreateTopic          frame.Operation = 132
	opUpdateTopic          frame.Operation = 133
	opDeleteTopic          frame.Operation = 134
	opCreatePartitions     frame.Operation = 136
	opDeleteSegments       frame.Operation = 138
	opSend                 frame.Operation = 160
	opDeleteConsumerOffset frame.Operation = 162
)

func read(code uint32, w writer) Request {
	return Request{Command: frame.Command{Operation: frame.Read, Code: code}, Frame: w}
}

func write(op frame.Operation, w writer) Request {
	return Request{Command: frame.Command{Operation: op}, Frame: w}
}
