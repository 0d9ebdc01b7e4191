package host

import "time"

// Clock provides the time and timers. Its time must not go back.
type Clock interface {
	Now() time.Time
	// AfterFunc calls f once, in its own goroutine, after d. The returned function cancels the
	// call if it has not started.
	AfterFunc(d time.Duration, f func()) (stop func() bool)
}

// systemClock is the clock of package time.
type systemClock struct{}

func (systemClock) Now() time.Time { return time.Now() }

func (systemClock) AfterFunc(d time.Duration, f func()) func() bool {
	return time.AfterFunc(d, f).Stop
}

// Clock returns the clock of the host.
func (c *Host) Clock() Clock { return c.clock }
