package window

import "time"

// Kept records
//
// While its workers' database is down, a record uses up its deliveries within milliseconds. With Config.Keep, it is then
// kept, and offered again after a pause that doubles from firstPause to longestPause. Only its delivery count is
// stored, so a restart ends the pause.
//
// Endless retries would let bad records stop the good ones. Three rules prevent that:
//
//   - A record is dropped once as many deliveries in a row as the limit allows have ended without an acknowledgement.
//     It crashes or hangs its members.
//   - Kept records count towards MaxLocks. Once they take half of it, a further one is dropped if others succeed. In an
//     outage none does, so the window fills up, and the remaining records wait in the log.
//   - After a retry has failed, all kept records wait for as long as it took. Members fetch new records meanwhile.

const (
	firstPause   = 30 * time.Second
	longestPause = time.Hour
	// maxSuccesses bounds Window.successes, and so the records that an outage can drop from a crowded window.
	maxSuccesses = 16
)

func (c *Config) keepsWithoutLetters() bool { return c.Keep && !c.DeadLetter }

// deservesRetry reports whether a span at the delivery limit may be delivered again.
func (s *status) deservesRetry(cfg Config) bool {
	return cfg.Keep && s.silence.deliveries < cfg.DeliveryLimit
}

// keep ends the delivery of a span that is at or beyond the delivery limit.
func (w *Window) keep(cfg Config, now time.Time, s *span) {
	if s.deliveries > cfg.DeliveryLimit {
		locked := s.until.Add(-cfg.LockDuration)
		took := min(now.Sub(locked), firstPause)
		w.postponeRetries(now.Add(took))
		s.rest(cfg, now, available)
		return
	}
	othersSucceed := w.successes > 0
	w.successes = max(w.successes-s.Len(), 0)
	if othersSucceed && 2*w.Kept(cfg) >= cfg.MaxLocks {
		w.drop(s, CrowdedOut)
		return
	}
	s.rest(cfg, now, available)
	w.failures = append(w.failures, Failure{s.Range, Kept})
}

// rest unlocks a span that is at or beyond the delivery limit, and starts its pause.
func (s *span) rest(cfg Config, now time.Time, as state) {
	doublings := min(s.deliveries-cfg.DeliveryLimit, 10)
	retryAt := now.Add(min(firstPause<<doublings, longestPause))
	s.status = status{state: as, deliveries: s.deliveries, silence: s.silence, pause: pause{retryAt: retryAt}}
}

func (w *Window) postponeRetries(until time.Time) {
	for i := range w.spans {
		if s := &w.spans[i]; s.state == available && !s.pause.retryAt.IsZero() && s.pause.retryAt.Before(until) {
			s.pause.retryAt = until
		}
	}
}

// RetryExhausted is for a group whose dead letters are refused. It offers the records again that would have been kept
// without a dead-letter topic, once their pause is over. It reports whether there were any.
func (w *Window) RetryExhausted(cfg Config, now time.Time) bool {
	due := func(s *span) bool {
		return s.state == exhausted && s.deservesRetry(cfg) && (!cfg.DeadLetter || !now.Before(s.pause.retryAt))
	}
	return w.unlockIf(due, func(s *span) { s.state = available })
}

// Kept returns the number of records that have failed and are not done: those beyond the delivery limit, and those that
// await the dead-letter topic.
func (w *Window) Kept(cfg Config) (records int64) {
	for i := range w.spans {
		s := &w.spans[i]
		ended := s.deliveries
		if s.state == acquired {
			ended--
		}
		if s.state == rejected || s.state == exhausted || ended >= cfg.DeliveryLimit {
			records += s.Len()
		}
	}
	return records
}
