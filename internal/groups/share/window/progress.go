package window

// This file has the questions about how far a group has come.

// Lag returns the number of offsets below the log end offset that are not done.
func (w *Window) Lag(logEnd int64) int64 { return max(logEnd-w.end(), 0) + w.inFlight }

// Progress returns the offset after the last one that is done.
func (w *Window) Progress() int64 {
	for i := len(w.spans) - 1; i >= 0; i-- {
		if w.spans[i].state == done {
			return w.spans[i].Last + 1
		}
	}
	return w.start
}

// FirstWaiting returns the first offset that is neither done, acquired nor kept. The log may not have it yet.
func (w *Window) FirstWaiting() int64 {
	for i := range w.spans {
		if s := &w.spans[i]; s.state == available && !s.isKept() {
			return s.First
		}
	}
	return w.end()
}

// EffectOfReset returns how many offsets that are done a new window at start would deliver again, and how many kept
// ones it would skip.
func (w *Window) EffectOfReset(start int64) (repeated, skippedKept int64) {
	repeated = max(w.start-start, 0)
	for i := range w.spans {
		s := &w.spans[i]
		skipped := s.Intersect(Range{0, start - 1}).Len()
		switch {
		case s.state == done:
			repeated += s.Len() - skipped
		case s.isKept():
			skippedKept += skipped
		}
	}
	return repeated, skippedKept
}
