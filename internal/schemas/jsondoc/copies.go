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
	// maxSpareBytes limits the memory of the spares of all schemas together.
	maxSpareBytes = 64 << 20
	// maxCopies limits the instances of one schema, however small it is.
	maxCopies = 256
	// spareLifetime is how long a spare is kept before its memory is freed for other schemas. A schema that is still
	// busy then compiles a new spare.
	spareLifetime = time.Minute
)

// spareMemory is the memory that is reserved for one spare.
type spareMemory = workmem.Claim[weak.Pointer[copies]]

// newSpares returns the memory for spares. Its keys are the schemas. It grants a reservation only if as many bytes stay
// free as that schema's earlier spares hold.
func newSpares() *workmem.Pool[weak.Pointer[copies]] {
	return workmem.New[weak.Pointer[copies]](workmem.Options{Size: maxSpareBytes, FreeRatio: 1})
}

// processSpares is shared by all schemas, so that the bound does not depend on their number.
var processSpares = newSpares()

// copies is the pool of instances of one schema.
//
// If all instances are in use, a validation compiles a spare. If there is no memory for one, it waits for an instance
// to be returned. That cannot deadlock: the first instance always exists, and a validation that holds an instance waits
// for nothing.
type copies struct {
	compile func() (*instance, error)
	size    int // of each instance, in bytes
	spares  *workmem.Pool[weak.Pointer[copies]]

	// available has a token for each idle instance that nobody has claimed.
	available chan struct{}
	mu        sync.Mutex
	// idle is a stack, because the instance that was used last is still in the CPU's cache.
	idle       []*instance
	spareCount int // idle or in use
}

// take returns an instance, which the caller must give back with put.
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

// pop returns an idle instance to a caller who has taken a token.
func (c *copies) pop() *instance {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := len(c.idle) - 1
	in := c.idle[last]
	c.idle = slices.Delete(c.idle, last, last+1)
	return in
}

// add compiles a spare whose memory is reserved, and starts the timer that shrinks the pool again. The timer has only a
// weak pointer to the pool, so that it does not keep an unused schema in memory.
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
			c.pop() // all instances are alike, so it does not matter which one is dropped
			c.forgetSpare()
		}
		memory.Release()
	})
	return in, nil
}

// reserve returns the memory for another spare, or nil if the schema may not have one.
//
// A schema must leave as much memory free as its spares then hold, so that it cannot starve other schemas. For example,
// a schema of 10 MiB that is alone gets three spares out of 64 MiB: they hold 30 MiB, and leave 34.
func (c *copies) reserve() *spareMemory {
	c.mu.Lock()
	defer c.mu.Unlock()
	memory, size := c.spares.Claim(), int64(c.size)
	// The pool's rule counts only the schema's earlier spares (newSpares). To leave the size of the new spare free too,
	// ask for twice that size, and give half of it back. In the example, the fourth spare would need 30 MiB for the
	// earlier ones, 20 for this request, and 30 that stay free, which is more than 64.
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
