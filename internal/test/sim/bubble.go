// Package sim runs whole deployments in virtual time: real gateways, a fake Iggy and franz-go
// clients, on a simulated network in one testing/synctest bubble.
//
//	sim.Run(t, func(t *testing.T) {
//		d := sim.Start(t, sim.Spec{Mode: sim.Active, Gateways: 3})
//		d.Controller().Kill()
//		d.Settle()
//	})
//
// The clock advances only when every goroutine waits for a channel, a timer or a sync.Cond. So
// a file that creates clients needs the build tag synctests, which replaces franz-go's mutexes.
package sim

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Origin is when every simulation begins. A bubble's clock starts in 2000, before the first leader epoch.
var Origin = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// Run runs a test in a bubble. It panics if a mutex stops the clock. Tests that compress with
// zstd must not be parallel, because pooled coders have channels that belong to one bubble.
func Run(t *testing.T, test func(*testing.T)) {
	t.Helper()
	limitCores()
	emptyPools()
	defer emptyPools()
	var ticks atomic.Int64
	done := make(chan struct{})
	defer close(done)
	go watchClock(&ticks, done)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(Origin))
		go func() {
			for t.Context().Err() == nil {
				ticks.Add(1)
				select {
				case <-time.After(time.Second):
				case <-t.Context().Done():
				}
			}
		}()
		test(t)
	})
}

// emptyPools relies on sync.Pool keeping an item for two collections.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

var (
	working = regexp.MustCompile(`^goroutine \d+ \[(runnable|running|syscall|preempted|GC |IO wait.*synctest)`)
	locking = regexp.MustCompile(`^goroutine \d+ \[sync\.(RW)?Mutex`)
)

// watchClock runs outside the bubble. It looks at the goroutines, so a slow machine is no alarm.
func watchClock(ticks *atomic.Int64, done <-chan struct{}) {
	for last := int64(-1); ; {
		select {
		case <-done:
			return
		case <-time.After(5 * time.Second):
		}
		if now := ticks.Load(); now != last {
			last = now
		} else if waiters := deadlocked(); waiters != "" {
			panic(fmt.Sprintf("sim: a mutex is held across I/O, and stops the clock; use package iolock. These wait for it:\n\n%s", waiters))
		}
	}
}

// deadlocked returns the stacks of the goroutines that wait for a mutex, if none can release it.
func deadlocked() (waiters string) {
	dump := make([]byte, 64<<20)
	stacks := strings.Split(string(dump[:runtime.Stack(dump, true)]), "\n\n")
	for _, stack := range stacks[1:] { // the first is the caller
		if working.MatchString(stack) {
			return ""
		}
		if locking.MatchString(stack) {
			waiters += stack + "\n\n"
		}
	}
	return waiters
}
