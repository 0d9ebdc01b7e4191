// Package wallclock gives tests the readings of a wall clock that has been stepped, which package time cannot construct.
package wallclock

import (
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// Step returns a result of time.Now as it would be just after a step of the wall clock. The monotonic reading stays, as
// it also does while a machine sleeps.
func Step(t testing.TB, now time.Time, by time.Duration) time.Time {
	type timeFields struct {
		_         uint64
		monotonic time.Duration
	}
	stepped := now.Add(by)
	(*timeFields)(unsafe.Pointer(&stepped)).monotonic -= by // #nosec G103 -- the result is checked below
	require.Zero(t, stepped.Sub(now))
	require.Equal(t, by, stepped.Round(0).Sub(now))
	return stepped
}
