package jsondoc

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/iggykafka/gateway/internal/util/workmem"
)

const (
	// maxSpareBytes limits the copies of all schemas together, apart from the first copy of each.
	maxSpareBytes = 64 << 20
	// maxCopies limits those of one schema, however small it is.
	maxCopies = 256
	// spareLifetime lets the memory pass to other schemas. A schema that is still busy compiles a new copy.
	spareLifetime = time.Minute
)

// spareMemory is the memory of one copy beyond the first of its schema.
type spareMemory = workmem.Claim[weak.Pointer[copies]]

func newSpares() *workmem.Pool[weak.Pointer[copies]] {
	return workmem.New[weak.Pointer[copies]](workmem.Options{Size: maxSpareBytes, Spare: 1})
}

// processSpares is shared by all schemas, so that the bound does not depend on their number.
var processSpares = newSpares()

// copies lends the compiled copies of one schema. The first always exists, so a validation waits only
// for others of the same schema, and those wait for nothing.
type copies struct {
	compile func() (*instance, error)
	size    int // of each, in bytes
	spares  *workmem.Pool[weak.Pointer[copies]]

	// available has a token for each idle copy that nobody has claimed.
	available chan struct{}
	mu        sync.Mutex
	// idle is a stack, because the copy that was used last is still in the CPU's cache.
	idle       []*instance
	spareCount int // the copies beyond the first, idle or not
}

// take returns a copy, which the caller must give to put.
func (c *copies) take(ctx context.Context) (*instance, error) {
	select {
	case <-c.available:
		return c.pop(), nil
	default:
	}
	if memory := c.reserve(); memory != nil {
		return c.add(memory)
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
func (c *copies) add(memory *spareMemory) (*instance, error) {
	in, err := c.compile()
	if err != nil {
		c.forgetSpare()
		memory.Release()
		return nil, fmt.Errorf("compile the schema again: %w", err)
	}
	time.AfterFunc(spareLifetime, func() {
		if c := memory.Key().Value(); c != nil {
			<-c.available
			c.pop() // the copies are all alike
			c.forgetSpare()
		}
		memory.Release()
	})
	return in, nil
}

// reserve returns the memory for another copy, or nil. A schema must leave as much memory as it then
// holds, so that lighter schemas still get theirs.
func (c *copies) reserve() *spareMemory {
	c.mu.Lock()
	defer c.mu.Unlock()
	memory, size := c.spares.Claim(), int64(c.size)
	// The pool leaves as much as the earlier copies hold. Asking for twice the size does that for this one.
	if c.spareCount+1 >= maxCopies || !memory.TryGrow(weak.Make(c), 2*size) {
		return nil
	}
	memory.Shrink(size)
	c.spareCount++
	return memory
}

func (c *copies) forgetSpare() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.spareCount--
}
