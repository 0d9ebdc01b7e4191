package diskguard

import (
	"context"
	"fmt"
	"math"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// This file keeps the copies and the filler of rewrites from filling Iggy's disk. That would stop all
// topics, and Iggy 0.9 until it is restarted.
//
// The size of a copy is only an estimate, and others write to the disk too. So the free space is checked
// before a copy begins, and again and again while it grows.

const (
	// A copy leaves a reserve for other topics: the disk's size divided by reserveShare, but at most maxReserve.
	// A copy that is smaller than that leaves only its own size, because it does little harm and may free much.
	reserveShare = 50
	maxReserve   = 1 << 30
	// After a check, a copy may write some bytes without another one, which is its credit. The credit is the surplus
	// space divided by creditShare, so that several gateways can copy at once. It is at most maxCredit, and
	// expires after creditTime.
	creditShare = 4
	maxCredit   = 64 << 20
	creditTime  = time.Second
)

// SpaceServer is the part of driver.Driver that shows the disk.
type SpaceServer interface {
	Stats(ctx context.Context) (*iggcon.Stats, error)
}

// SpaceError means that the disk is too full.
type SpaceError struct {
	// Least is a size that the copy is known to have, or 0.
	Least                 int64
	written, needed, free int64
}

func (e SpaceError) Error() string {
	if e.written > 0 {
		return fmt.Sprintf("a rewrite needs more of Iggy's disk than is left, and has given up after %d bytes, with %d left for other topics", e.written, e.free)
	}
	return fmt.Sprintf("a rewrite needs %d bytes of Iggy's disk before it frees any, and only %d are left", e.needed, e.free)
}

// CheckSpace returns a [SpaceError] unless there is room for about so many bytes. It asks for at least an eighth more.
func CheckSpace(ctx context.Context, server SpaceServer, bytes int64) error {
	free, reserve, err := measure(ctx, server)
	if needed := bytes + max(bytes/8, min(bytes, reserve)); err == nil && free < needed {
		return SpaceError{needed: needed, free: free}
	}
	return err
}

// SpaceMeter accounts for the writes of one copy.
type SpaceMeter struct {
	Server SpaceServer

	written int64
	credit  int64 // may be written without a check, until it expires
	expires time.Time
}

// Take returns a [SpaceError] if a write of so many bytes would leave too little.
func (m *SpaceMeter) Take(ctx context.Context, bytes int64) error {
	if now := time.Now(); bytes > m.credit || now.After(m.expires) {
		free, reserve, err := measure(ctx, m.Server)
		if err != nil {
			return err
		}
		needed := bytes + min(m.written+bytes, reserve)
		if free < needed {
			return SpaceError{m.written + bytes, m.written, needed, free}
		}
		m.credit, m.expires = bytes+min((free-needed)/creditShare, maxCredit), now.Add(creditTime)
	}
	m.written, m.credit = m.written+bytes, m.credit-bytes
	return nil
}

// measure returns the free space of Iggy's disk, and the reserve. If the server never reports its disk, as to a
// user without the permission read_servers, the space counts as unlimited.
func measure(ctx context.Context, server SpaceServer) (free, reserve int64, _ error) {
	stats, err := server.Stats(ctx)
	if driver.Code(err) == ierror.UnauthorizedCode || err == nil && stats.TotalDiskSpace == 0 {
		return math.MaxInt64, 0, nil
	}
	if err != nil {
		return 0, 0, fmt.Errorf("the free space of Iggy's disk is unknown: %w", err)
	}
	return int64(min(stats.FreeDiskSpace, math.MaxInt64)), int64(min(stats.TotalDiskSpace/reserveShare, maxReserve)), nil // #nosec G115 -- limited
}
