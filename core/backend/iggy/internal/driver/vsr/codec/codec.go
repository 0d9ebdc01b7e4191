// Package codec encodes the request bodies and decodes the response bodies of Iggy's
// protocols 0.11 and 0.12.2, which servers 0.9 and 0.10 speak. It does no I/O. What differs
// between the two is a method of Dialect.
//
// An encoder returns a whole frame whose header is still to be sealed. A decoder checks
// every length, allocates at most a small multiple of its input, and returns an error
// that wraps ErrMalformed. Bytes after the last known field are ignored.
//
// Names must have 1 to MaxName bytes; callers check that.
package codec

import (
	"crypto/rand"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

// Dialect is a protocol version that this package implements.
type Dialect frame.Version

// The dialects, named after their servers.
const (
	V09  Dialect = 11 << 10
	V010 Dialect = 12<<10 | 2
)

// DialectOf returns the dialect of a server, given the range of versions that it accepts. ok is false if this package
// implements none of them. Within protocol 0.11, the patch level (the low 10 bits) does not affect layouts. Since
// 0.12 it does.
func DialectOf(oldest, newest frame.Version) (_ Dialect, ok bool) {
	if newest>>10 == V09.Version()>>10 {
		return V09, oldest <= V09.Version()
	}
	return V010, oldest <= V010.Version() && V010.Version() <= newest
}

// Version returns the number that a login states.
func (d Dialect) Version() frame.Version { return frame.Version(d) }

// MaxName is the maximum length of a name, a password or a token, in bytes.
const MaxName = 255

// Request is an encoded request.
type Request struct {
	Command frame.Command
	Frame   []byte
	// Payload follows Frame on the wire. Only a send has one.
	Payload [][]byte
}

// Codes of frame.Read.
const (
	codeGetStats           = 10
	codeGetClusterMetadata = 12
	codeDescribeOptions    = 13
	codeBind               = 15
	codeGetMe              = 20
	codeGetClients         = 22
	codeGetUser            = 31
	codeGetUsers           = 32
	codeGetTokens          = 41
	codePoll               = 100
	codeGetRoute           = 105
	codeLimitedPoll        = 106
	codeFetch              = 109
	codeGetConsumerOffset  = 120
	codeGetStream          = 200
	codeGetStreams         = 201
	codeGetTopic           = 300
	codeGetTopics          = 301
	codeGetGroups          = 601
)

// Replicated operations.
const (
	opLogout               frame.Operation = 3
	opCreateStream         frame.Operation = 128
	opDeleteStream         frame.Operation = 130
	opCreateTopic          frame.Operation = 132
	opUpdateTopic          frame.Operation = 133
	opDeleteTopic          frame.Operation = 134
	opPurgeTopic           frame.Operation = 135
	opCreatePartitions     frame.Operation = 136
	opDeletePartitions     frame.Operation = 137
	opDeleteSegments       frame.Operation = 138
	opCreateConsumerGroup  frame.Operation = 139
	opDeleteToken          frame.Operation = 147
	opUpdateResource       frame.Operation = 150
	opSend                 frame.Operation = 160
	opStoreConsumerOffset  frame.Operation = 161
	opDeleteConsumerOffset frame.Operation = 162
)

func read(code uint32, w writer) Request {
	return Request{Command: frame.Command{Operation: frame.Read, Code: code}, Frame: w}
}

func write(op frame.Operation, w writer) Request {
	return Request{Command: frame.Command{Operation: op}, Frame: w}
}

// ChangesMetadata reports whether a request is a write to the metadata or to a session.
func (r Request) ChangesMetadata() bool {
	return r.Command.Operation != frame.Read && r.Command.Operation < opSend
}

// Stamp gives a request the random identity that server 0.10 requires of metadata writes.
func (d Dialect) Stamp(r Request) Request {
	if d == V010 && r.ChangesMetadata() {
		_, _ = rand.Read(r.Command.Stamp[:]) // never fails
	}
	return r
}
