package partition

import (
	"context"
	"fmt"
)

// CheckSpace asks for an eighth more, because the size is an estimate and producers go on. The server
// shows its disk only to a user with the permission read_servers.
func (w *rewriter) CheckSpace(ctx context.Context, bytes int64) error {
	needed := uint64(bytes + bytes/8) // #nosec G115 -- a size
	if stats, err := w.p.env.Deps.Server.Stats(ctx); err == nil && stats.TotalDiskSpace > 0 && stats.FreeDiskSpace < needed {
		return fmt.Errorf("a rewrite needs %d bytes of Iggy's disk before it frees any, and only %d are left", needed, stats.FreeDiskSpace)
	}
	return nil
}
