package backup

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// These are what a backup can wait for.
const (
	forStore  = "the gateway or the store's volume, which may hang: see kafka-gateway cluster health and the kernel's log"
	forTarget = "the disk or the program that takes the archive"
)

// StallNotice prints what a backup is waiting for, after a minute without progress. The backup has no deadline,
// because a volume that hangs may recover.
type StallNotice struct {
	timer *time.Timer

	mu      sync.Mutex
	out     io.Writer
	awaited string
}

// StartStallNotice begins with a wait for the store.
func StartStallNotice(out io.Writer) *StallNotice {
	n := &StallNotice{out: out, awaited: forStore}
	n.timer = time.AfterFunc(time.Minute, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		fmt.Fprintf(n.out, "The backup has made no progress for a minute, and keeps waiting for %s.\n", n.awaited)
	})
	return n
}

// await begins another wait. n may be nil.
func (n *StallNotice) await(what string) {
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.awaited = what
	n.timer.Reset(time.Minute)
}

// Stop ends the notices.
func (n *StallNotice) Stop() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.timer.Stop()
	n.out = io.Discard // the timer may have fired already
}
