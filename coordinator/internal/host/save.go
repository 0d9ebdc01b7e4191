package host

import (
	"cmp"
	"context"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/group"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
)

// This file saves persistent groups. A group with unsaved changes has one goroutine, which writes
// one state at a time. A response that depends on a change is held until that write has finished.
// See [WithPersistence] for the guarantees.
//
// An "entry" is one group in the host, with its state machine and its lock. A "step" is the handling
// of one request or timeout by that machine, and an "effect" is a response. A machine is Idle if it
// has no members, and Empty if it has no persistent state either, so that the group no longer exists.

// saveQueue is the save queue of one entry. The entry's lock guards it.
type saveQueue struct {
	inFlight *save         // the save that is being written
	next     *save         // the queued save; later changes replace its state
	failures int           // the number of consecutive failures
	newWork  chan struct{} // ends the pause after a failed save when there is new work
}

// save is one state to save, and the calls that wait for it.
type save struct {
	state      []byte                    // nil deletes the stored state
	unsaved    group.Unsaved             // the kind of change that is being saved
	generation int32                     // the group's generation when the state was queued
	held       []group.Effect            // responses of the classic protocol, sent when the save ends
	removals   []chan<- coordinator.Code // calls of Remove that wait for the deletion

	// deferred means that the snapshot is taken when the save begins, not when it is queued. Groups
	// other than classic ones change too often to be encoded after every change.
	deferred   bool
	machine    machine.Machine // the machine from which a deferred snapshot was taken
	revision   uint64          // the number of that machine's last change in the snapshot
	heartbeats []chan<- bool   // heartbeats that wait to learn whether the save succeeded
}

// await returns a channel that reports whether the newest save succeeded.
func (s *saveQueue) await() <-chan bool {
	done := make(chan bool, 1)
	last := s.last()
	if last == nil { // the host is closed
		done <- false
		return done
	}
	last.heartbeats = append(last.heartbeats, done)
	if last == s.next {
		s.wake()
	}
	return done
}

// wake ends the pause after a failed save.
func (s *saveQueue) wake() {
	select {
	case s.newWork <- struct{}{}:
	default:
	}
}

// last returns the newest save that is not done, or nil.
func (s *saveQueue) last() *save {
	if s == nil {
		return nil
	}
	return cmp.Or(s.next, s.inFlight)
}

// revealsGeneration reports whether a response tells a member about a generation or its
// assignment, and so must not be sent before that generation is saved.
func revealsGeneration(eff group.Effect) bool {
	return eff.Join.Generation > 0 || eff.Sync.ProtocolType != "" // a successful JoinGroup or SyncGroup
}

// mustAwaitSave reports whether a response must wait for a save. It must if it reveals a generation
// while the group has unsaved changes, or if it responds to a LeaveGroup that emptied the group.
func (c *Host) mustAwaitSave(e *entry, eff group.Effect) bool {
	if c.persister == nil {
		return false
	}
	dirty := e.machine.Dirty()
	isLeave := len(eff.Codes) > 0 // only LeaveGroup has a code for each member
	return dirty && isLeave || (dirty || e.saves.last() != nil) && revealsGeneration(eff)
}

// queueSaveIfNeeded queues a save for a step of a locked entry, if one is needed. It returns the
// responses that may be sent now, and attaches the others to the newest save.
func (c *Host) queueSaveIfNeeded(e *entry, effects []group.Effect) []group.Effect {
	if c.persister == nil {
		return effects
	}
	var sendNow, held []group.Effect
	for _, eff := range effects {
		if c.mustAwaitSave(e, eff) {
			held = append(held, eff)
		} else {
			sendNow = append(sendNow, eff)
		}
	}
	if unsaved := e.machine.TakeUnsaved(); unsaved != group.Saved {
		c.enqueueState(e, unsaved)
	}
	if s := e.saves.last(); s != nil {
		s.held = append(s.held, held...)
		return sendNow
	}
	return append(sendNow, failResponses(held)...) // the host is closed, so there will be no save
}

// enqueueState queues a save of a locked entry's current state. A classic group is encoded now, and
// any other group when the save begins.
func (c *Host) enqueueState(e *entry, unsaved group.Unsaved) {
	if classicOf(e.machine) != nil {
		c.enqueue(e, e.machine.Snapshot(), unsaved)
	} else if s := c.enqueue(e, nil, unsaved); s != nil {
		s.deferred = true
	}
}

// enqueue queues a state of a locked entry behind the save in flight. It returns nil if the
// host is closed.
func (c *Host) enqueue(e *entry, state []byte, unsaved group.Unsaved) *save {
	noQueue := e.saves == nil
	if noQueue {
		if !c.persister.start(func() { c.runSaves(e) }) {
			return nil
		}
		e.saves = &saveQueue{newWork: make(chan struct{}, 1)}
	}
	if e.saves.next == nil {
		e.saves.next = &save{}
	}
	s := e.saves.next
	// The new state replaces any queued one. A larger Unsaved value includes the smaller ones.
	s.state, s.unsaved, s.generation = state, max(s.unsaved, unsaved), e.machine.Generation()
	s.deferred = false
	e.saves.wake()
	return s
}

// runSaves runs an entry's saves until its queue is empty.
func (c *Host) runSaves(e *entry) {
	for {
		c.lockEntry(e)
		s := e.saves.next
		if s == nil {
			e.saves = nil
			c.unlockUnchanged(e)
			return
		}
		e.saves.inFlight, e.saves.next = s, nil
		if s.deferred {
			s.state, s.machine, s.revision = e.machine.Snapshot(), e.machine, e.machine.Revision()
		}
		e.stored = true // even a failed save may reach the store
		e.mu.Unlock()
		err := c.persister.save(c.persister.ctx, e.id, s.state)
		c.lockEntry(e)
		e.saves.inFlight = nil
		for _, done := range s.heartbeats {
			done <- err == nil
		}
		if err == nil {
			e.saves.failures = 0
			// Pause only if several members are changing the group. A pause lets one save cover
			// many changes, but would only delay a single client.
			shouldPause := s.deferred && (len(s.heartbeats) > 1 || e.saves.next != nil)
			c.onSaved(e, s)
			if shouldPause {
				c.pauseAfterSave(len(s.state))
			}
			continue
		}
		e.saves.failures++
		retry := c.onSaveFailed(e, s)
		if retry != nil {
			c.pauseBeforeRetry(retry)
		}
	}
}

// onSaved handles a successful save. It sends the responses that waited for it and, if the save was a
// deletion, removes the group. The entry must be locked, and onSaved unlocks it.
func (c *Host) onSaved(e *entry, s *save) {
	before := e.stats()
	code := coordinator.NonEmptyGroup // the result for calls of Remove, unless the deletion completes below
	if s.machine != nil {
		s.machine.MarkSaved(s.revision)
	}
	if s.state == nil {
		e.stored = false
		switch {
		case e.saves.next != nil && (e.saves.next.state != nil || e.saves.next.deferred): // a newer state is queued, so the group still exists
		case e.machine.Idle(): // still no members, so the deletion is complete
			e.machine.Forget() // drops the persistent state, so the machine becomes Empty
			code = coordinator.None
		default: // a member joined during the deletion; save again so that the generation cannot go back
			c.enqueueState(e, group.Changed)
		}
	}
	for _, eff := range s.held {
		e.respond(eff)
	}
	c.finishAndUnlock(e, before, group.Usage{}, nil) // no reserved capacity, no new responses
	// Respond only after finishAndUnlock has dropped a deleted group, so that a caller that lists
	// groups next does not see this one.
	for _, ch := range s.removals {
		ch <- code // never blocks: the channel is buffered
	}
}

// onSaveFailed handles a failed save. It fails the calls that waited for it, and returns the entry's
// queue if a retry has been queued. The entry must be locked, and onSaveFailed unlocks it.
func (c *Host) onSaveFailed(e *entry, s *save) (retry *saveQueue) {
	for _, ch := range s.removals {
		ch <- coordinator.CoordinatorNotAvailable
	}
	for _, eff := range failResponses(s.held) {
		e.respond(eff)
	}
	before := e.stats()
	var effects []group.Effect
	// If the failed save had a new generation or its assignments, the group must rebalance again.
	if s.unsaved == group.Generation {
		effects = e.machine.Step(c.clock.Now(), group.SaveFailed{Generation: s.generation})
	}
	// Decide whether to retry. A classic group with members needs no retry, because its next
	// generation will be saved. One without members will not change again, so its save is retried.
	// If the gateway stops before that succeeds, the next start loads the old state, whose members
	// then time out. After a failed deletion the current state is saved too, because the deletion
	// may have replaced an unsaved change in the queue.
	switch {
	case e.saves.next != nil || !c.isOpen(): // another save is queued already, or the host is closed
	case classicOf(e.machine) == nil: // not a classic group
		e.saves.next = &save{deferred: true, unsaved: group.Changed}
		retry = e.saves
	case e.machine.Idle() && !e.machine.Empty(): // the group has no members, but still exists
		e.saves.next = &save{state: e.machine.Snapshot(), unsaved: group.Changed, generation: e.machine.Generation()}
		retry = e.saves
	}
	c.finishAndUnlock(e, before, group.Usage{}, effects)
	return retry
}

// isOpen reports whether [Host.Close] has not been called yet.
func (c *Host) isOpen() bool {
	select {
	case <-c.persister.closing:
		return false
	default:
		return true
	}
}

// failResponses replaces the responses whose state could not be saved with a retriable error. A
// Leave keeps its response, because the member has left anyway.
func failResponses(held []group.Effect) []group.Effect {
	out := make([]group.Effect, len(held))
	for i, eff := range held {
		switch {
		case eff.Join.Generation > 0: // a successful JoinGroup
			eff.Join = coordinator.JoinResult{Code: coordinator.CoordinatorNotAvailable, MemberID: eff.Join.MemberID}
		case eff.Sync.ProtocolType != "": // a successful SyncGroup
			eff.Sync = coordinator.SyncResult{Code: coordinator.CoordinatorNotAvailable}
		}
		out[i] = eff
	}
	return out
}

// Remove deletes a group without members; see [coordinator.Remover]. For a persistent group,
// it returns once the saved state is deleted. If that fails, it returns
// CoordinatorNotAvailable and the group still exists. If a member joins in the meantime, the
// group stays and the result is NonEmptyGroup.
func (c *Host) Remove(ctx context.Context, id string) coordinator.Code {
	return c.RemoveGroup(ctx, id, func(Summary) bool { return true })
}

// RemoveGroup is a conditional [Host.Remove]. It calls shouldRemove under the group's lock,
// and returns NonEmptyGroup without removing the group if the result is false.
func (c *Host) RemoveGroup(ctx context.Context, id string, shouldRemove func(Summary) bool) coordinator.Code {
	e := c.lockGroup(id)
	if e != nil {
		c.tickAndUnlock(e) // removes expired members first, which may delete the group
		e = c.lockGroup(id)
	}
	if e == nil {
		return c.removeUnloaded(ctx, id)
	}
	switch {
	case e.machine.Empty(): // the group is already being deleted
		e.mu.Unlock()
		return coordinator.GroupIDNotFound
	case !e.machine.Idle() || !shouldRemove(e.machine):
		e.mu.Unlock()
		return coordinator.NonEmptyGroup
	case !e.stored && e.saves == nil: // nothing is stored or being saved, so there is nothing to wait for
		before := e.stats()
		e.machine.Forget()
		c.finishAndUnlock(e, before, group.Usage{}, nil)
		return coordinator.None
	}
	return c.deleteStateAndUnlock(ctx, e)
}

// deleteStateAndUnlock deletes the saved state of a locked entry without members, and waits for the result.
func (c *Host) deleteStateAndUnlock(ctx context.Context, e *entry) coordinator.Code {
	s := c.enqueue(e, nil, group.Changed) // a nil state deletes the stored one
	if s == nil {
		c.unlockUnchanged(e)
		return coordinator.NotCoordinator
	}
	done := make(chan coordinator.Code, 1)
	s.removals = append(s.removals, done)
	e.mu.Unlock()
	select {
	case code := <-done:
		return code
	case <-ctx.Done():
		return coordinator.NotCoordinator
	}
}
