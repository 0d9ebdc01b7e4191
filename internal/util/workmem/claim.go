package workmem

import "context"

// Claim is one task's memory. One goroutine at a time may use it. A nil Claim is empty, and cannot grow.
//
// A task must not wait for a second claim of the same pool, nor for a task that may be waiting for that pool.
type Claim[K comparable] struct {
	pool *Pool[K]

	// These change under the pool's lock, and only during a call of the claim's methods.
	key       K
	arrival   uint64
	counted   int64 // the bytes within the pool's size
	overdraft int64 // the bytes beyond it
}

// Held returns the claim's bytes.
func (c *Claim[K]) Held() int64 {
	if c == nil {
		return 0
	}
	return c.counted + c.overdraft
}

// Key returns the key that the claim counts for.
func (c *Claim[K]) Key() K { return c.key }

// BlocksKey reports whether the claim holds memory while other tasks of its key wait.
func (c *Claim[K]) BlocksKey() bool {
	if c.Held() == 0 {
		return false
	}
	p := c.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.waiting[c.key]) > 0
}

// TryGrow is Grow, but reports false instead of waiting or overdrawing the pool.
func (c *Claim[K]) TryGrow(key K, n int64) bool {
	p := c.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.assign(c, key)
	return p.position(c) == 0 && p.grant(c, n)
}

// Grow waits for n more bytes, and reports whether it had to queue. The whole claim then counts for key. Its only error
// is that of ctx.
func (c *Claim[K]) Grow(ctx context.Context, key K, n int64) (queued bool, _ error) {
	if n <= 0 {
		return false, nil
	}
	w := c.growOrEnqueue(key, n)
	if w == nil {
		return false, nil
	}
	select {
	case <-w.granted:
		return true, nil
	case <-ctx.Done():
	}
	p := c.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.dequeue(w) { // it was granted meanwhile
		return true, nil
	}
	p.serve()
	return true, ctx.Err()
}

// growOrEnqueue returns nil if the claim has grown.
func (c *Claim[K]) growOrEnqueue(key K, n int64) *waiter[K] {
	p := c.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.assign(c, key)
	if p.position(c) == 0 && (p.grant(c, n) || p.overdraw(c, n)) {
		return nil
	}
	return p.enqueue(c, n)
}

// Shrink frees up to n bytes, the overdraft first. It returns how many it has freed.
func (c *Claim[K]) Shrink(n int64) int64 {
	n = min(n, c.Held())
	if n <= 0 {
		return 0
	}
	p := c.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	repaid := min(n, c.overdraft)
	c.overdraft -= repaid
	if p.overdrawn == c && c.overdraft == 0 {
		p.overdrawn = nil
	}
	p.count(c, repaid-n)
	if p.opts.Parent != nil {
		p.opts.Parent.Release(n - repaid)
	}
	p.serve()
	return n
}

// Release frees all bytes. A claim that grows again keeps its place in the order of arrival.
func (c *Claim[K]) Release() { c.Shrink(c.Held()) }
