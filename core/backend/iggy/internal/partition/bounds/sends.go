package bounds

import (
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Sends takes what the partition's own sends show.
type Sends struct{ View }

// BeforeSend returns what is known about the log before a send, whose response may contradict it.
func (b Sends) BeforeSend() PollStart { return b.beginPoll() }

// BeginSend tells readers that the offsets from base on are about to be in the cache.
func (b Sends) BeginSend(base int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.Sending, b.state.SendBase = make(chan struct{}), base
}

// EndSend ends BeginSend and wakes the watchers. It returns false if no send was in flight.
func (b Sends) EndSend() bool {
	b.mu.Lock()
	sending := b.state.Sending
	b.state.Sending = nil
	b.mu.Unlock()
	if sending != nil {
		close(sending)
		b.watchers.Wake()
	}
	return sending != nil
}

// ObserveStored records that Iggy has saved the log up to a position, so that a shorter one is a loss.
func (b Sends) ObserveStored(end message.Position) { b.checkpoint.Observe(end) }

// ConfirmEnd records a log end that is certain at this moment, and that readers may see.
func (b Sends) ConfirmEnd(end message.Position) { b.confirmEnd(end) }

// ObserveMessages notes the first and the last message of a send.
func (b Sends) ObserveMessages(truncations int, first, last Landmark) {
	b.observeMessages(truncations, first, last, false)
}

// ForgetStart makes the next reader poll the first message, and so compare it.
func (b Sends) ForgetStart() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.Forget()
}

// Holds keeps the end from advancing over messages that may not stay in the log.
type Holds struct{ *shared }

// Hold hides from readers what is appended from now on, because it may still be discarded.
func (b Holds) Hold() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.heldEnd, b.state.held = b.state.End, true
}

// Unhold ends hold.
func (b Holds) Unhold() {
	b.mu.Lock()
	b.state.held = false
	b.mu.Unlock()
	b.watchers.Wake()
}

// FreezeEnd sets whether polls may advance the log end offset. They must not from the start
// of a send until it is known that the server saved it. Consumers would get records that
// can still disappear, and their disappearance would count as a loss.
func (b Holds) FreezeEnd(frozen bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.Frozen = frozen
}

// FreezeEndAt advances the end to an offset, and freezes it there.
func (b Holds) FreezeEndAt(end message.Position) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.Frozen = false
	b.state.advance(end)
	b.state.Frozen = true
}

// SetFencing stops the end for a new fence, or lets it move again. It returns the stored bounds.
func (b Holds) SetFencing(fencing bool) Extent {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.Fencing = fencing
	return Extent{Start: b.state.Start, End: b.state.End}
}
