package problem

import "sync"

// Condition returns the cause of a problem of the whole gateway, while that lasts. It does no I/O.
type Condition func() (_ Cause, holds bool)

// Conditions is how the parts of a gateway other than its backend report problems. It depends on
// nothing, so a part can use it without changing the order in which the gateway starts. The zero
// value is empty, and it is safe for concurrent use.
type Conditions struct {
	mu  sync.Mutex
	all []Condition
}

// Watch adds a condition. No two conditions may have the same kind.
func (c *Conditions) Watch(condition Condition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = append(c.all, condition)
}

// Causes returns those of the conditions that hold now. A nil receiver has none.
func (c *Conditions) Causes() (causes []Cause) {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, condition := range c.all {
		if cause, holds := condition(); holds {
			causes = append(causes, cause)
		}
	}
	return causes
}
