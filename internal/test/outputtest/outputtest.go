// Package outputtest keeps what a process writes, for tests that read it while the process runs.
package outputtest

import (
	"strings"
	"sync"
)

// Buffer keeps all that is written to it. The zero value is empty. It is safe for concurrent use.
type Buffer struct {
	mu  sync.Mutex
	all strings.Builder
}

// Write appends p. It never fails.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.all.Write(p)
}

// String returns what has been written so far.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.all.String()
}
