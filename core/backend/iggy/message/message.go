package message

import (
	"errors"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// Record is a decoded Kafka record. A nil key, value or header value is null, which differs from an empty
// slice.
type Record struct {
	Timestamp int64 // in ms since the epoch, or -1 if the record has none
	Key       []byte
	Value     []byte
	Headers   []Header
}

// Header is one header of a Kafka record. A record's headers keep their order, and their names may repeat.
type Header struct {
	Name  []byte
	Value []byte
}

// Message is an Iggy message.
type Message = iggcon.IggyMessage

// ID is the 128-bit ID of an Iggy message; see [NewID].
type ID = iggcon.MessageID

// These are the sizes and limits of Iggy's message format, in bytes.
const (
	// MaxPayload is the maximum size of a message's payload. Iggy also refuses an empty one.
	MaxPayload = 64_000_000
	// MaxUserHeaders is the maximum size of all encoded user headers of a message.
	MaxUserHeaders = 100_000
	// maxField is the maximum length of a user header's name or value. Neither may be empty.
	maxField = 255
	// fixedHeaderSize is the size of a message's fixed header.
	fixedHeaderSize = 64
	// Overhead is what a message adds to a request besides its payload and its user headers: its fixed header,
	// and its 16-byte entry in the request's index.
	Overhead = fixedHeaderSize + 16
)

var (
	// ErrTooLarge means that a record does not fit into an Iggy message, or that the messages of a batch
	// exceed Limits.MaxBytes.
	ErrTooLarge = errors.New("record too large for an Iggy message")
	// ErrUnreadable means that a message cannot be converted into a record. Either its user headers are
	// malformed, or it claims to be from a gateway and has an unknown version or a corrupt envelope. Consumers
	// see a gap at its offset.
	ErrUnreadable = errors.New("unreadable message")
)
