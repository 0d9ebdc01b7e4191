package driver

import (
	"context"
	"fmt"
)

// RunID identifies the server's process, so that a caller can detect a restart. It is ""
// if the server does not say. For an unreachable server it returns an error instead,
// because a later request could still tell.
func RunID(ctx context.Context, d Driver) (string, error) {
	stats, err := d.Stats(ctx)
	switch {
	case err == nil:
		return fmt.Sprintf("%d@%d", stats.ProcessId, stats.StartTime), nil
	case ctx.Err() != nil, IsUnreachable(err):
		return "", err
	}
	return "", nil
}
