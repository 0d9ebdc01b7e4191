package app

import (
	"context"
	"errors"
	"io"

	"go.uber.org/zap"
)

// untilInputCloses calls run with a context that also ends when the input does. The operating system
// closes a pipe when its writer dies, so a gateway does not outlive a test that was killed.
func untilInputCloses(ctx context.Context, in io.Reader, log *zap.Logger, run func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, in) // an error ends the input too
		if ctx.Err() == nil {
			log.Info("stopping, because standard input has closed")
		}
		cancel()
	}()
	err := run(ctx)
	if ctx.Err() != nil && errors.Is(err, context.Canceled) { // the input closed during startup
		return nil
	}
	return err
}
