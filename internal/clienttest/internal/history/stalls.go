package history

import "time"

// Stalls are the longest times in which no client got an acknowledgement.
type Stalls struct{ Produce, Commit time.Duration }

// stallTimer measures the longest time between two events.
type stallTimer struct {
	last    time.Time
	longest time.Duration
}

func (s *stallTimer) event() {
	now := time.Now()
	if !s.last.IsZero() {
		s.longest = max(s.longest, now.Sub(s.last))
	}
	s.last = now
}

func (s *stallTimer) take() time.Duration {
	longest := s.longest
	s.longest = 0
	return longest.Round(time.Millisecond)
}

// TakeStalls returns the stalls that have ended since the last call.
func (w *Workload) TakeStalls() Stalls {
	r := w.recorder
	r.mu.Lock()
	defer r.mu.Unlock()
	return Stalls{Produce: r.produceStall.take(), Commit: r.commitStall.take()}
}

// Idle keeps the clients from starting new work for a time, which does not count as a stall.
func (w *Workload) Idle(d time.Duration) {
	r := w.recorder
	r.idle.Store(true)
	time.Sleep(d)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.produceStall.last, r.commitStall.last = time.Time{}, time.Time{}
	r.idle.Store(false)
}
