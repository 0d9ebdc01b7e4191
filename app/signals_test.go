package app

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestACopyOfASignalIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := make(chan os.Signal), make(chan os.Signal, 4)
		defer close(in)
		go dropCopies(in, out)
		passedAfter := func(s os.Signal) int {
			in <- s
			synctest.Wait()
			return len(out)
		}
		require.Equal(t, 1, passedAfter(os.Interrupt))
		require.Equal(t, 1, passedAfter(os.Interrupt))
		require.Equal(t, 2, passedAfter(syscall.SIGTERM))
		time.Sleep(time.Second)
		require.Equal(t, 3, passedAfter(os.Interrupt))
	})
}
