package app

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// copyWindow is how long after a signal the same signal counts as a copy of it. Programs such as timeout and npm pass
// on a Ctrl-C that their child has already received through its process group.
const copyWindow = 500 * time.Millisecond

// stopSignals returns a channel that receives SIGTERM and SIGINT, without copies, for the rest of the process's life.
func stopSignals() chan os.Signal {
	// The buffers hold two signals, so that the second is not lost while the first is handled.
	received, distinct := make(chan os.Signal, 2), make(chan os.Signal, 2)
	signal.Notify(received, syscall.SIGTERM, os.Interrupt)
	go dropCopies(received, distinct)
	return distinct
}

// dropCopies passes on each signal that is not a copy, until in is closed.
func dropCopies(in <-chan os.Signal, out chan<- os.Signal) {
	passed := map[os.Signal]time.Time{}
	for s := range in {
		if time.Since(passed[s]) < copyWindow {
			continue
		}
		passed[s] = time.Now()
		out <- s
	}
}
