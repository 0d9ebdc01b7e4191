package jsondoc

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
	"weak"
)

const (
	// maxSpareBytes limits the copies of all schemas together, apart from the first copy of each.
	maxSpareBytes = 64 << 20
	// maxCopies limits those of one schema, however small it is.
	maxCopies = 256
	// spareLifetime lets the memory pass to other schemas. A schema that is still busy compiles a new copy.
	spareLifetime = time.Minute
)

// processSpares is shared by all schemas, so that the bound does not depend on their number.
var processSpares = newSpares()

// copies lends the compiled copies of one schema. The first always exists, so a validation waits only
// for others of the same schema, and those wait for nothing.
type copies struct {
	compile func() (*instance, error)
	size    int // of each, in bytes
	spares  *spares

	// available has a token for each idle copy that nobody has claimed.
	available chan struct{}
	mu        sync.Mutex
	// idle is a stack, because the copy that was used last is still in the CPU's cache.
	idle []*instance
}

// take returns a copy, which the caller must give to put.
func (c *copies) take(ctx context.Context) (*instance, error) {
	select {
	case <-c.available:
		return c.pop(), nil
	default:
	}
	if c.spares.reserve(c) {
		return c.add()
	}
	select {
	case <-c.available:
		return c.pop(), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *copies) put(in *instance) {
	c.mu.Lock()
	c.idle = append(c.idle, in)
	c.mu.Unlock()
	c.available <- struct{}{}
}

// pop returns an idle copy to a caller who has taken a token.
func (c *copies) pop() *instance {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := len(c.idle) - 1
	in := c.idle[last]
	c.idle = slices.Delete(c.idle, last, last+1)
	return in
}

// add compiles a copy whose memory is reserved. Its timer does not keep a schema that has left the cache.
func (c *copies) add() (*instance, error) {
	owner, spares, size := weak.Make(c), c.spares, c.size
	in, err := c.compile()
	if err != nil {
		spares.release(owner, size)
		return nil, fmt.Errorf("compile the schema again: %w", err)
	}
	time.AfterFunc(spareLifetime, func() {
		if c := owner.Value(); c != nil {
			<-c.available
			c.pop() // the copies are all alike
		}
		spares.release(owner, size)
	})
	return in, nil
}

// spares is the memory for the copies of schemas beyond their first.
type spares struct {
	mu     sync.Mutex
	free   int
	counts map[weak.Pointer[copies]]int
}

func newSpares() *spares { return &spares{free: maxSpareBytes, counts: map[weak.Pointer[copies]]int{}} }

// reserve reports whether a schema may have another copy. It must leave as much memory as it then
// holds, so that lighter schemas still get theirs.
func (s *spares) reserve(c *copies) bool {
	owner := weak.Make(c)
	s.mu.Lock()
	defer s.mu.Unlock()
	count := s.counts[owner] + 1
	if count >= maxCopies || count*c.size > s.free-c.size {
		return false
	}
	s.counts[owner] = count
	s.free -= c.size
	return true
}

func (s *spares) release(owner weak.Pointer[copies], size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free += size
	s.counts[owner]--
	if s.counts[owner] == 0 {
		delete(s.counts, owner)
	}
}
