package host

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/coordinator/group"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
)

// entry is one group in the host's map: its state machine, its lock and its waiting calls.
type entry struct {
	id     string
	cached atomic.Pointer[cachedDescription] // may be nil; written under mu

	mu      sync.Mutex
	gone    bool // deleted from the map; look the group up again
	stored  bool // the store may hold a state for the group
	machine machine.Machine
	last    group.Call                       // the most recently issued call number
	waiting map[group.Call]chan group.Effect // the calls that wait for a response
	saves   *saves                           // nil while there is nothing to save
	timer   func() bool                      // stops the timer; nil if none is running
	wakeAt  time.Time                        // when the timer fires
	// downtime is the value of Host.downtime by which the group's timeouts have already been
	// postponed.
	downtime time.Duration
}

// lookup returns the entry of a group, locked, or nil.
func (c *Host) lookup(id string) *entry {
	for {
		c.mu.RLock()
		e := c.groups[id]
		c.mu.RUnlock()
		if e == nil || c.lock(e) {
			return e
		}
	}
}

// lock locks an entry, unless it is gone.
func (c *Host) lock(e *entry) bool {
	c.acquire(e)
	if e.gone {
		e.mu.Unlock()
		return false
	}
	return true
}

// relock locks an entry from an earlier lookup. If e is nil or has been deleted, it looks the
// group up again.
func (c *Host) relock(id string, e *entry) *entry {
	if e != nil && c.lock(e) {
		return e
	}
	return c.lookup(id)
}

// create returns a group's locked entry, and creates it if necessary. It returns nil if that
// would exceed groups.max_groups.
func (c *Host) create(id string) *entry {
	for {
		if e := c.lookup(id); e != nil {
			return e
		}
		e := &entry{id: id, machine: c.machine(id), downtime: c.downtime()}
		e.mu.Lock() // before it is published, so that no other call sees it empty
		c.mu.Lock()
		_, taken := c.groups[id]
		full := len(c.groups) >= c.cfg.MaxGroups
		if !taken && !full {
			c.groups[id] = e
			c.moved()
		}
		c.mu.Unlock()
		switch {
		case taken:
			e.mu.Unlock()
		case full:
			return nil
		default:
			return e
		}
	}
}

// release calls [Host.settle] for a locked entry, and then unlocks it.
func (c *Host) release(e *entry, before group.Mark, reserved group.Usage, effects []group.Effect) {
	defer e.mu.Unlock()
	c.settle(e, before, reserved, effects)
}

// settle does the host's work after the state machine of a locked entry has handled an event.
// before is the group's summary from before the event, reserved is the capacity that was reserved
// for it, and effects are its responses.
//
// settle updates the totals with the group's actual growth, queues a save if one is needed,
// delivers the responses, deletes the group if it is empty, and sets the timer for the next
// deadline. Each call waits on its own channel, so only the calls that get a response are woken.
func (c *Host) settle(e *entry, before group.Mark, reserved group.Usage, effects []group.Effect) {
	c.updateTotals(e, before, reserved)
	for _, eff := range c.hold(e, effects) {
		e.answer(eff)
	}
	if len(e.waiting) == 0 && e.machine.Idle() {
		e.waiting = nil // free the map, because there may be many empty groups
	}
	if e.machine.Empty() && !e.gone && e.saves == nil {
		c.drop(e)
	}
	c.arm(e)
}

// updateTotals adds a step of a locked entry to the totals. If a group of any type has become
// Empty, its machine is replaced by an empty classic group.
func (c *Host) updateTotals(e *entry, before group.Mark, reserved group.Usage) {
	reserved = machine.Plus(reserved, e.machine.Reserved())
	if e.machine.Empty() && classicOf(e.machine) == nil {
		before = e.replace(c.machine(e.id), before)
	}
	if after := e.machine.Mark(); after != before || reserved != (group.Usage{}) {
		e.cached.Store(nil)
		c.totals.settle(reserved, before, after)
		if after.State != before.State || after.ProtocolType != before.ProtocolType || after.Type != before.Type {
			c.listings.changed()
		}
	}
}

// answer delivers a response to its call, if that is still waiting.
func (e *entry) answer(eff group.Effect) {
	if ch, ok := e.waiting[eff.Call]; ok {
		delete(e.waiting, eff.Call)
		ch <- eff // never blocks: the channel has a buffer of one and gets one value
	}
}

// drop deletes a locked entry from the map.
func (c *Host) drop(e *entry) {
	e.gone = true
	c.mu.Lock()
	delete(c.groups, e.id)
	c.moved()
	c.mu.Unlock()
}

// arm sets the timer of a locked entry, unless it is already set for the next deadline. There
// is one timer per group, not per waiting call, because deadlines belong to the group and one
// tick responds to every call that they release. Heartbeats do not reset the timer: the
// machine's next deadline is a lower bound, which is recomputed when it passes.
func (c *Host) arm(e *entry) {
	var next time.Time
	if c.needsTimer(e) {
		next = e.machine.Next()
	}
	if next.Equal(e.wakeAt) {
		return
	}
	if e.timer != nil {
		e.timer()
		e.timer = nil
	}
	e.wakeAt = next
	if !next.IsZero() {
		e.timer = c.clock.AfterFunc(next.Sub(c.clock.Now()), func() { c.wake(e) })
	}
}

// needsTimer reports whether a group needs a timer: it has parked calls, or groups are
// persistent and so expire without requests, as in Kafka.
func (c *Host) needsTimer(e *entry) bool {
	return !e.gone && (e.machine.Parked() > 0 || c.persister.runs())
}

// wake ticks a group whose deadline has come.
func (c *Host) wake(e *entry) {
	c.acquire(e)
	if !c.needsTimer(e) {
		e.mu.Unlock()
		return
	}
	e.wakeAt = time.Time{} // this timer has fired
	c.tick(e)
}

// tick ticks a locked entry and unlocks it.
func (c *Host) tick(e *entry) {
	before := e.machine.Mark()
	c.release(e, before, group.Usage{}, e.machine.Tick(c.clock.Now()))
}

// ticket is the handle for a call. It holds either the response, or the channel on which that
// will arrive.
type ticket struct {
	ready  bool
	effect group.Effect

	entry  *entry
	call   group.Call
	answer <-chan group.Effect
}

// step applies an event with a new call number to a locked entry, and unlocks it. The ticket
// has the response if that is ready. Otherwise the response arrives once the group has
// produced it and the state that it reveals is saved.
func (c *Host) step(e *entry, reserved group.Usage, event func(group.Call) group.Event) ticket {
	c.expire(e)
	e.last++
	t := ticket{entry: e, call: e.last}
	before := e.machine.Mark()
	effects := e.machine.Step(c.clock.Now(), event(t.call))
	for _, eff := range effects {
		if eff.Call == t.call && !c.mustAwaitSave(e, eff) {
			t.ready, t.effect = true, eff
		}
	}
	if !t.ready {
		ch := make(chan group.Effect, 1)
		if e.waiting == nil {
			e.waiting = make(map[group.Call]chan group.Effect)
		}
		e.waiting[t.call], t.answer = ch, ch
	}
	c.release(e, before, reserved, effects)
	return t
}
