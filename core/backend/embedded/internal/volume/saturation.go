package volume

import (
	"cmp"
	"container/list"
	"math"
	"sync"
	"time"
)

const (
	// promptWait is more than an SSD or a network volume needs for a sync while it is not fully loaded.
	promptWait = 10 * time.Millisecond
	// On a slower volume, a wait is overdue only after promptSyncs times its fastest sync of a page, because the sync
	// of a file that has grown takes several operations. maxPromptWait caps that, in case the volume was already busy
	// whenever a page's sync was measured.
	promptSyncs   = 5
	maxPromptWait = 100 * time.Millisecond
	// saturationWindow is the time constant of the moving average.
	saturationWindow = 10 * time.Second
	// saturatedLevel is the level from which the volume counts as being at its limit.
	saturatedLevel = 0.75
)

// Saturation measures how near the volume is to its limit. A device does not report that. Its busy time does not show
// it either: one shared sync follows another, so it is always busy long before its limit. But only near the limit do
// operations queue for long. So the level is the share of the recent time in which some operation had been waiting
// for longer than an idle volume would need. The zero value is ready for use.
type Saturation struct {
	mu      sync.Mutex
	waits   list.List     // the start times of the waits in progress, oldest first
	prompt  time.Duration // after which a wait is overdue; 0 until calibrate
	page    PageSyncs
	level   float64
	updated time.Time
	since   time.Time // when level reached saturatedLevel; zero while it is lower
}

// Begin starts a wait for the volume, which lasts until end is called.
func (s *Saturation) Begin() (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wait := s.waits.PushBack(time.Now())
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.update()
		s.waits.Remove(wait)
	}
}

// calibrate takes the time of one page's sync, so that a volume that is only slow does not count as saturated.
func (s *Saturation) calibrate(pageSync time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.update()
	s.prompt = min(max(promptSyncs*pageSync, promptWait), cmp.Or(s.prompt, maxPromptWait))
	s.page = PageSyncs{Fastest: min(pageSync, cmp.Or(s.page.Fastest, pageSync)), Latest: pageSync}
}

// PageSyncs are times that the volume has needed to sync one page. They are 0 until the first heartbeat.
type PageSyncs struct{ Fastest, Latest time.Duration }

// PageSyncs returns the times so far.
func (s *Saturation) PageSyncs() PageSyncs {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.page
}

// Level returns the share, from 0 to 1, and for how long the volume has been at its limit.
func (s *Saturation) Level() (level float64, saturatedFor time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.update()
	if !s.since.IsZero() {
		saturatedFor = s.updated.Sub(s.since)
	}
	return s.level, saturatedFor
}

// update brings the level up to the present; mu is held. No wait has ended since the last call, so the volume counts
// as saturated from the moment at which the oldest wait became overdue.
func (s *Saturation) update() {
	now := time.Now()
	overdue := now
	if oldest := s.waits.Front(); oldest != nil {
		overdue = oldest.Value.(time.Time).Add(cmp.Or(s.prompt, promptWait))
	}
	if overdue.Before(now) {
		s.approach(0, overdue)
		s.approach(1, now)
	} else {
		s.approach(0, now)
	}
}

// approach averages in a value that has held until a time; mu is held.
func (s *Saturation) approach(value float64, until time.Time) {
	if !until.After(s.updated) {
		return
	}
	kept := math.Exp(-until.Sub(s.updated).Seconds() / saturationWindow.Seconds())
	s.level = value + (s.level-value)*kept
	s.updated = until
	if s.level < saturatedLevel {
		s.since = time.Time{}
	} else if s.since.IsZero() {
		s.since = until
	}
}
