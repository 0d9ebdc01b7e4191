//go:build !linux

package main

import (
	"context"
	"errors"
	"io"
	"time"
)

// Other systems report neither the CPU time of another process nor the bytes on the wire.

func processCPU(int) time.Duration { return 0 }

func trafficTo(int) traffic { return nil }

func runDisk(context.Context, []string, io.Writer) error { return errors.New("disk requires Linux") }

type sleeper struct{}

func newSleeper() (sleeper, error) { return sleeper{}, nil }

func (sleeper) until(due time.Time) error {
	time.Sleep(time.Until(due))
	return nil
}

func (sleeper) close() {}

func dropFromCache(string) error { return errors.New("bench backup needs Linux") }
