//go:build !linux

package main

import "time"

// Other systems report neither the CPU time of another process nor the bytes on the wire.

func processCPU(int) time.Duration { return 0 }

func trafficTo(int) traffic { return nil }

type sleeper struct{}

func newSleeper() (sleeper, error) { return sleeper{}, nil }

func (sleeper) until(due time.Time) error {
	time.Sleep(time.Until(due))
	return nil
}

func (sleeper) close() {}
