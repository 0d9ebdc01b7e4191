// Package offsetvalue is the format in which both built-in backends store a committed offset. A value has a version
// byte, then the offset, the leader epoch and the commit time (in Unix ms) as big-endian integers, and then the
// metadata.
//
// This package is for the built-in backends; plugins do not need it.
package offsetvalue

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage/format"
)

const (
	version = 1
	// fixed is the length of all but the metadata, in bytes.
	fixed = 1 + 8 + 4 + 8
)

// ErrUnreadable means that a value is corrupt, or that a later release has written it.
var ErrUnreadable = errors.New("stored offset value is corrupt or has an unsupported format version")

// Encode returns the value of a committed offset.
func Encode(c backend.CommittedOffset) []byte {
	b := make([]byte, 0, fixed+len(c.Metadata))
	b = binary.BigEndian.AppendUint64(append(b, version), uint64(c.Offset))
	b = binary.BigEndian.AppendUint32(b, uint32(c.LeaderEpoch))
	b = binary.BigEndian.AppendUint64(b, uint64(c.CommitTime.UnixMilli()))
	return append(b, c.Metadata...)
}

// Decode returns the committed offset in a value. Its errors match ErrUnreadable.
func Decode(b []byte) (c backend.CommittedOffset, err error) {
	if err := format.Offset.Check(b); err != nil {
		return c, fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	if len(b) < fixed || b[0] != version {
		return c, ErrUnreadable
	}
	c.Offset = int64(binary.BigEndian.Uint64(b[1:]))
	c.LeaderEpoch = int32(binary.BigEndian.Uint32(b[9:]))
	c.CommitTime = time.UnixMilli(int64(binary.BigEndian.Uint64(b[13:])))
	c.Metadata = string(b[fixed:])
	return c, nil
}
