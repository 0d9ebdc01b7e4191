//go:build !linux

package main

import (
	"context"
	"errors"
	"io"
	"os"
	"time"
)

// Other systems report neither the CPU time of another process nor the bytes on the wire.

func processCPU(int) time.Duration { return 0 }

func trafficTo(int) traffic { return nil }

var errNoDevices = errors.New("disk and -disk require Linux")

func runDisk(context.Context, []string, io.Writer) error { return errNoDevices }

func deviceUse(string) (deviceWork, error) { return deviceWork{}, errNoDevices }

type sleeper struct{}

func newSleeper() (sleeper, error) { return sleeper{}, nil }

func (sleeper) until(due time.Time) error {
	time.Sleep(time.Until(due))
	return nil
}

func (sleeper) close() {}

func syncData(f *os.File) error { return f.Sync() }
