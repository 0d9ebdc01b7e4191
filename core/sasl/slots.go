package sasl

import (
	"context"
	"sync"

	"github.com/iggykafka/gateway/core/security"
)

// slots is a set of counting semaphores, one for each key. A permit is called a slot. Only keys
// that are in use take memory. It is safe for concurrent use.
type slots[K comparable] struct {
	size int // the number of slots of each key

	mu    sync.Mutex
	byKey map[K]*keySlots
}

// keySlots is the semaphore of one key.
type keySlots struct {
	queue  *security.Queue
	demand int // slots that are held or waited for
}

func newSlots[K comparable](size int) *slots[K] {
	return &slots[K]{size: size, byKey: map[K]*keySlots{}}
}

// take waits for one of the key's slots, and adds it to held. demand is the number of the key's
// slots that were held or waited for at the time of the call, including this one. Waiters with a
// lower rank are served first. take fails only if ctx ends.
func (s *slots[K]) take(ctx context.Context, key K, rank security.Rank, held *heldSlots) (demand int, err error) {
	s.mu.Lock()
	k := s.byKey[key]
	if k == nil {
		k = &keySlots{queue: security.NewQueue(s.size)}
		s.byKey[key] = k
	}
	k.demand++
	demand = k.demand
	s.mu.Unlock()

	if err := k.queue.Take(ctx, rank); err != nil {
		s.reduceDemand(key, k)
		return demand, err
	}
	*held = append(*held, func() {
		// Release the slot. The argument true gives it to the newest waiter if the oldest has
		// waited so long that its client has probably timed out.
		k.queue.Give(true)
		s.reduceDemand(key, k)
	})
	return demand, nil
}

func (s *slots[K]) reduceDemand(key K, k *keySlots) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if k.demand--; k.demand == 0 {
		delete(s.byKey, key)
	}
}

// heldSlots has the release functions of slots that are released together.
type heldSlots []func()

func (h heldSlots) release() {
	for _, release := range h {
		release()
	}
}
