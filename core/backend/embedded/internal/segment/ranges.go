package segment

import (
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/internal/filerange"
)

// rangeLimitDivisor limits the descriptors of ranges to 1/rangeLimitDivisor of the cache's. Each keeps its
// file open, even a deleted one, until the response is sent.
const rangeLimitDivisor = 4

// Ranges counts the open ranges of a store. The count is kept when the store reopens itself after a
// disk error, because connections may still be sending ranges.
type Ranges struct {
	log  *zap.Logger
	open atomic.Int64
	// disabled is set once a range could not be sent. Later fetches use Store.Read, which can
	// report the cause to the client.
	disabled atomic.Bool
}

// NewRanges returns a count of zero.
func NewRanges(log *zap.Logger) *Ranges { return &Ranges{log: log} }

// Disabled reports whether a range could not be sent.
func (r *Ranges) Disabled() bool { return r.disabled.Load() }

// NewRange returns a part of an open file with a descriptor of its own, for sendfile, if one is available.
func (c *Cache) NewRange(h *Handle, pos, size int64) (_ *filerange.Range, ok bool) {
	if !c.reserveRange() {
		return nil, false
	}
	part, err := filerange.New(h.Fd(), pos, int(size), func(failure error) { c.ranges.onClose(h.owner, failure) })
	if err != nil {
		c.ranges.open.Add(-1) // undo reserveRange
		return nil, false
	}
	return part, true
}

// reserveRange reserves a file descriptor for a new range, and reports whether it could. It fails
// if ranges already use their share of the descriptors, or if the store is at its limit on open
// files even after closing unused ones.
func (c *Cache) reserveRange() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ranges.open.Load() >= int64(c.limit/rangeLimitDivisor) || !c.evictUnused() {
		return false
	}
	c.ranges.open.Add(1)
	return true
}

// onClose is called when a range of segment g is closed. failure is the error from sending it, if
// any.
func (r *Ranges) onClose(g *File, failure error) {
	r.open.Add(-1)
	if failure != nil && r.disabled.CompareAndSwap(false, true) {
		r.log.Warn("sendfile failed; fetches copy records until the next restart", zap.String("file", g.Name), storeerr.Field(failure))
	}
}
