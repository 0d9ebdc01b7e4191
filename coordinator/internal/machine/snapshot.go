package machine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// TypedSnapshot is the version of the group snapshot that names the group's type.
// Classic groups stay version 1, and consumer groups version 2. Numbers are unsigned
// varints. Strings and lists start with their length.
//
//	version        1 byte, 3
//	type           "share" or "streams"
//	group epoch, assignment epoch
//	empty since    ms since 1970; 0 while there are members
//	the rest is described by the type's package
//
// Timeouts are not saved. They start again when the group is restored.
const TypedSnapshot = 3

// epochOffset makes every member epoch a non-negative number.
const epochOffset = -int64(coordinator.StaticLeaveEpoch)

// AppendHeader appends the start of a typed snapshot, including the epochs.
func (c *Core) AppendHeader(b []byte) []byte {
	return c.AppendEpochs(AppendString(append(b, TypedSnapshot), c.Type))
}

// AppendEpochs appends the group epoch, the assignment epoch and the time since the
// group is empty.
func (c *Core) AppendEpochs(b []byte) []byte {
	var since int64
	if !c.since.IsZero() {
		since = max(1, c.since.UnixMilli())
	}
	return AppendNumber(AppendNumber(AppendNumber(b, c.Epoch), c.AssignmentEpoch), since)
}

// ReadEpochs reads what AppendEpochs wrote.
func (c *Core) ReadEpochs(r *Reader) {
	c.Epoch, c.AssignmentEpoch = r.Int32(), r.Int32()
	r.Require(c.Epoch > 0 && c.AssignmentEpoch > 0, "a group epoch is 0")
	if since := r.Number(math.MaxInt64 / int64(time.Millisecond)); since > 0 {
		c.since = time.UnixMilli(since)
	}
}

// Restored must follow the reading of a snapshot.
func (c *Core) Restored(r *Reader) {
	r.Require(c.Idle() != c.since.IsZero(), "members do not fit the time since the group is empty")
	r.Require(len(r.rest) == 0, "trailing bytes")
	c.Grant(c.Usage())
}

// AppendProgress appends the member's epoch + 2, its previous epoch and its progress.
func (m *Member) AppendProgress(b []byte) []byte {
	return AppendNumber(AppendNumber(AppendNumber(b, int64(m.Epoch)+epochOffset), m.Previous), m.Progress)
}

// ReadProgress reads what AppendProgress wrote.
func (m *Member) ReadProgress(r *Reader) {
	m.Epoch = int32(r.Number(math.MaxInt32+epochOffset) - epochOffset) // #nosec G115 -- within the limit
	m.Previous = r.Int32()
	m.Progress = Progress(r.Number(int64(Unreleased))) // #nosec G115 -- within the limit
}

// Resume starts the timeouts of a restored member and counts its progress.
func (c *Core) Resume(m *Member, session, rebalance time.Duration, now time.Time) {
	c.Refresh(m, now.Add(session))
	if m.Progress == Revoking {
		c.Await(m, now.Add(rebalance))
	}
	if c.IsReconciled(m) {
		c.reconciled++
	}
}

// AppendNumber appends a number that is not negative.
func AppendNumber[N ~int | ~int32 | ~int64 | ~uint8](b []byte, n N) []byte {
	return binary.AppendUvarint(b, uint64(n))
}

// AppendString appends a string or bytes.
func AppendString[S string | []byte](b []byte, s S) []byte {
	return append(AppendNumber(b, len(s)), s...)
}

// AppendStrings appends a list of strings.
func AppendStrings(b []byte, list []string) []byte {
	b = AppendNumber(b, len(list))
	for _, s := range list {
		b = AppendString(b, s)
	}
	return b
}

// ErrSnapshot is wrapped by every error of a [Reader].
var ErrSnapshot = errors.New("invalid group snapshot")

// Reader reads a snapshot. It returns zero values after its first error.
type Reader struct {
	rest []byte
	err  error
}

// NewReader returns a reader of the bytes that follow a snapshot's version.
func NewReader(b []byte) *Reader { return &Reader{rest: b} }

// Err returns the first error.
func (r *Reader) Err() error { return r.err }

// Require fails the reader with a problem unless ok is true.
func (r *Reader) Require(ok bool, problem string) {
	if !ok && r.err == nil {
		r.rest, r.err = nil, fmt.Errorf("%w: %s", ErrSnapshot, problem)
	}
}

// Number reads a number from 0 to limit.
func (r *Reader) Number(limit int64) int64 {
	v, n := binary.Uvarint(r.rest)
	if r.Require(n > 0 && v <= math.MaxInt64 && int64(v) <= limit, "truncated or oversized number"); r.err != nil {
		return 0
	}
	r.rest = r.rest[n:]
	return int64(v) // #nosec G115 -- checked above
}

// Int32 reads a number that is not negative.
func (r *Reader) Int32() int32 { return int32(r.Number(math.MaxInt32)) } // #nosec G115 -- within the limit

// Count reads the length of a list or string, which the remaining bytes must cover.
func (r *Reader) Count() int {
	n := int(r.Int32())
	if r.Require(n <= len(r.rest), "unexpected end of data"); r.err != nil {
		return 0
	}
	return n
}

// Bytes returns a part of the snapshot, not a copy.
func (r *Reader) Bytes() []byte {
	n := r.Count()
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

// Text reads a string of at most MaxString bytes.
func (r *Reader) Text() string {
	b := r.Bytes()
	r.Require(len(b) <= MaxString, "a string is too long")
	return string(b)
}

// Strings reads a list of strings.
func (r *Reader) Strings() (list []string) {
	for n := r.Count(); n > 0 && r.err == nil; n-- {
		list = append(list, r.Text())
	}
	return list
}
