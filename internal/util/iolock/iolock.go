// Package iolock has the lock for code that waits for the network or a timer while it holds it.
// A goroutine that waits for a sync.Mutex stops the clock of testing/synctest, so that the
// holder would never continue in a simulation.
package iolock

import "sync"

// Mutex behaves like sync.RWMutex, but serves its waiters in the order of their arrival.
type Mutex struct {
	mu      sync.Mutex
	changed sync.Cond
	// holders is the number of readers, or -1 for a writer.
	holders           int
	arrived, admitted uint64
}

// Lock waits for all earlier holders.
func (m *Mutex) Lock() { m.acquire(-1) }

// TryLock is Lock if that need not wait, and returns false otherwise.
func (m *Mutex) TryLock() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	free := m.holders == 0 && m.arrived == m.admitted
	if free {
		m.holders = -1
	}
	return free
}

// Unlock follows Lock.
func (m *Mutex) Unlock() { m.release(-1) }

// RLock waits for earlier writers.
func (m *Mutex) RLock() { m.acquire(1) }

// RUnlock follows RLock.
func (m *Mutex) RUnlock() { m.release(1) }

func (m *Mutex) acquire(share int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.changed.L == nil {
		m.changed.L = &m.mu
	}
	ticket := m.arrived
	for m.arrived++; ticket != m.admitted || m.holders < 0 || m.holders > 0 && share < 0; {
		m.changed.Wait()
	}
	m.admitted++
	m.holders += share
	if share > 0 {
		m.changed.Broadcast() // the next may be a reader too
	}
}

func (m *Mutex) release(share int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.holders -= share; m.holders == 0 {
		m.changed.Broadcast()
	}
}
