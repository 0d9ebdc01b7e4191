package machine

import (
	"math"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
)

// A snapshot is the saved state of a group. This file encodes and decodes the parts of it that
// several types of groups have in common.

// TypedSnapshot is the format version of the snapshots of share groups and streams groups, which
// include the name of the group's type. Classic groups use version 1, and consumer groups version 2.
// Numbers are unsigned varints. Strings and lists start with their length. The layout is:
//
//	version        1 byte, 3
//	type           "share" or "streams"
//	group epoch, assignment epoch
//	empty since    ms since 1970; 0 while there are members
//	the rest is described by the type's package
//
// Timeouts are not saved. They start again when the group is restored.
const TypedSnapshot = 3

// epochOffset is 2. It is added to a member epoch, which can be as low as -2 (StaticLeaveEpoch), so
// that the epoch can be stored as an unsigned varint.
const epochOffset = -int64(coordinator.StaticLeaveEpoch)

// AppendHeader appends the start of a typed snapshot, including the epochs.
func (c *Core) AppendHeader(b []byte) []byte {
	return c.AppendEpochs(codec.AppendString(append(b, TypedSnapshot), c.Type))
}

// AppendEpochs appends the group epoch, the assignment epoch and the time at which the group became
// empty.
func (c *Core) AppendEpochs(b []byte) []byte {
	var since int64
	if !c.emptySince.IsZero() {
		since = max(1, c.emptySince.UnixMilli()) // 0 would mean that the group has members
	}
	return codec.AppendNumber(codec.AppendNumber(codec.AppendNumber(b, c.Epoch), c.AssignmentEpoch), since)
}

// ReadEpochs reads what AppendEpochs wrote.
func (c *Core) ReadEpochs(r *codec.Reader) {
	c.Epoch, c.AssignmentEpoch = r.Int32(), r.Int32()
	r.Require(c.Epoch > 0 && c.AssignmentEpoch > 0, "a group epoch is 0")
	if since := r.Number(math.MaxInt64 / int64(time.Millisecond)); since > 0 {
		c.emptySince = time.UnixMilli(since)
	}
}

// FinishRestore must be called after a snapshot has been read. It checks that no bytes remain, and that
// the group has either members or a time at which it became empty. It also sets the group's
// allowance to its current size, so that only further growth must reserve capacity.
func (c *Core) FinishRestore(r *codec.Reader) {
	// Idle means that the group has no members.
	r.Require(c.Idle() != c.emptySince.IsZero(), "members do not fit the time since the group is empty")
	r.End()
	c.SetAllowance(c.Usage())
}

// AppendProgress appends the member's epoch (plus epochOffset), its previous epoch and its
// [Progress], which is its stage in moving to its target assignment.
func (m *Member) AppendProgress(b []byte) []byte {
	return codec.AppendNumber(codec.AppendNumber(codec.AppendNumber(b, int64(m.Epoch)+epochOffset), m.PreviousEpoch), m.Progress)
}

// ReadProgress reads what AppendProgress wrote. The argument of r.Number is the highest valid value.
func (m *Member) ReadProgress(r *codec.Reader) {
	m.Epoch = int32(r.Number(math.MaxInt32+epochOffset) - epochOffset) // #nosec G115 -- within the limit
	m.PreviousEpoch = r.Int32()
	m.Progress = Progress(r.Number(int64(AwaitingRelease))) // #nosec G115 -- within the limit
}
