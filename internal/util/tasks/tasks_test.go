package tasks_test

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/util/tasks"
)

func TestStopCancelsAndAwaitsDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, result := tasks.New(), make(chan error, 1)
		go func() {
			result <- g.Do(func(ctx context.Context) error {
				<-ctx.Done()
				time.Sleep(time.Second)
				return io.EOF
			})
		}()
		synctest.Wait()
		began := time.Now()
		g.Stop()
		require.Equal(t, time.Second, time.Since(began))
		require.ErrorIs(t, <-result, io.EOF)
		require.ErrorIs(t, g.Do(func(context.Context) error { return nil }), context.Canceled)
	})
}

func TestRepeatRunsUntilStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		stop := tasks.Repeat(time.Second, func() { calls++ })
		time.Sleep(3500 * time.Millisecond)
		stop()
		time.Sleep(time.Minute)
		require.Equal(t, 3, calls)
	})
}
