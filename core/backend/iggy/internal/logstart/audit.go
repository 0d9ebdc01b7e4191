package logstart

import (
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

const (
	// maxWitnesses is how many witnesses are spread over the retention time. With 8 of them and a retention of
	// eight hours, the loss of records that were within an hour of their expiry can pass for retention.
	maxWitnesses = 8
	// clockMarginMs allows for the differences between the clocks of gateways and nodes.
	clockMarginMs = 60_000
	// cleanerTime is how long Iggy's cleaner may still apply the former limits after they have been raised.
	cleanerTime = 10 * time.Second
)

// Limits say when Iggy's own cleaner may delete segments. 0 means never.
type Limits struct {
	// Ms is the age at which a record may go.
	Ms int64 `json:"ms,omitempty"`
	// Bytes is the size that a log may be cut down to.
	Bytes int64 `json:"bytes,omitempty"`
}

// tighter returns the lower of two limits, where 0 means none.
func tighter(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// Witness is a note that the log has had a record at Offset, which was appended no earlier than Ms, in ms since
// the epoch. Until that time is older than the retention, the record cannot have expired.
type Witness struct {
	Offset int64 `json:"o"`
	Ms     int64 `json:"t"`
}

// Missing is the offsets from From up to, but excluding, To. The zero value stands for none.
type Missing struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// Any reports whether it has an offset.
func (m Missing) Any() bool { return m.From < m.To }

// With returns a range that covers both.
func (m Missing) With(more Missing) Missing {
	if !m.Any() {
		return more
	}
	return Missing{From: min(m.From, more.From), To: max(m.To, more.To)}
}

// Restored reports whether a log that begins at the offset head has the records again. It may lack those before
// needed, which retention or a request has removed in the meantime.
func (m Missing) Restored(head, needed int64) bool {
	return m.Any() && head < m.To && head <= max(m.From, needed)
}

// Audit follows the start of a log, and tells a loss from a deletion that was allowed. Iggy does not say why
// segments are gone, and nothing tells the age of a deleted record, so the audit takes notes beforehand. The zero
// value has not begun. It takes the first start that it sees on trust, because earlier configs are unknown.
type Audit struct {
	Begun bool `json:"begun"`
	// Position and Offset are the start that was last accounted for. Whatever is missing before it was either
	// allowed to go, or has been reported as lost.
	Position message.Position `json:"position,omitempty"`
	Offset   int64            `json:"offset,omitempty"`
	// Limits are the tightest that the topic has had since then, because Iggy may have applied any of them.
	Limits Limits `json:"limits,omitzero"`
	// Witnesses ascend. Copies of an Audit share them, so they are never changed in place.
	Witnesses []Witness `json:"witnesses,omitempty"`

	// configured are the topic's limits since configuredAt.
	configured   Limits
	configuredAt time.Time
	// next is the log end offset when it was last seen, and so the witness for the next record.
	next      Witness
	restarted bool // Restart has been called
}

// Facts are what is known of a log whose head is known.
type Facts struct {
	Seen
	Pin Pin
	Now time.Time
	// End is the log end offset as of EndAt.
	End   int64
	EndAt time.Time
	// No stored record was appended before OldestMs.
	OldestMs int64
	// Needed is the first offset from Audit.Offset on that no request or config has removed for Kafka clients.
	Needed int64
	// Bytes is an upper bound on the size that the log had before it lost its last deleted segment. If that
	// reaches the size limit, the limit explains the deletion. With 0, it never does.
	Bytes int64
	// Sparse is true if the server may skip offsets before a record.
	Sparse bool
	// HasFirst is true if a poll or a send has shown a message at Start.
	HasFirst bool
}

// Configure records the topic's current limits.
func (a *Audit) Configure(l Limits, now time.Time) {
	if l != a.configured || a.configuredAt.IsZero() {
		a.configured, a.configuredAt = l, now
	}
	a.Limits = Limits{Ms: tighter(a.Limits.Ms, l.Ms), Bytes: tighter(a.Limits.Bytes, l.Bytes)}
}

// Outdated reports whether the audit still allows for former, tighter limits that it could now drop. It can drop
// them after a poll that begins at the time at, if that is late enough to show all that they have deleted.
func (a Audit) Outdated(at time.Time) bool {
	return a.Limits != a.configured && at.Sub(a.configuredAt) >= cleanerTime
}

// Judge returns the offsets that Iggy lacks although nothing has allowed their deletion, or the zero value.
func (a Audit) Judge(f Facts) Missing {
	// Each of these explains the present start: it has been accounted for before, the gateway has given the records up,
	// the audit knows nothing of the log's past, or the log had reached its size limit.
	accounted := f.Start <= a.Position
	givenUp := f.Start <= f.Pin.Keep || f.Head.Offset <= f.Needed
	unknownPast := !a.Begun && !a.heldByPin(f)
	tooLarge := a.Limits.Bytes > 0 && f.Bytes >= a.Limits.Bytes
	if accounted || givenUp || unknownPast || tooLarge || a.mayHaveExpired(f) {
		return Missing{}
	}
	return Missing{From: f.Needed, To: f.Head.Offset}
}

// mayHaveExpired reports whether records expire, and no witness shows that a missing one was too young for that.
func (a Audit) mayHaveExpired(f Facts) bool {
	goneEarly := func(w Witness) bool { return w.Offset < f.Head.Offset && a.retains(w, f.Now) }
	return a.Limits.Ms > 0 && !slices.ContainsFunc(a.Witnesses, goneEarly)
}

// heldByPin reports whether a log that the audit has never seen must still begin at its pin. The pin has held back
// Iggy's cleaner, so the unknown earlier configs do not matter. The exception is a log with limits on a server
// that skips offsets: it may have been emptied, and then continued at a higher offset.
func (a Audit) heldByPin(f Facts) bool {
	return f.Pin.Pinned && !a.restarted && (!f.Sparse || a.Limits == Limits{})
}

// retains reports whether a witness, and so every later record, is certainly too young to expire.
func (a Audit) retains(w Witness, now time.Time) bool {
	return now.UnixMilli()-w.Ms+clockMarginMs < a.Limits.Ms
}

// AccountFor accepts the present start, so that Judge no longer reports what is missing before it, and notes new
// witnesses. The caller must first have stored any loss that Judge has found.
func (a *Audit) AccountFor(f Facts) {
	if a.Outdated(f.StartAt) {
		a.Limits = a.configured
	}
	empty := f.Head.Offset >= f.End
	if f.Sparse && !f.HasFirst { // the first record can get any offset
		a.Restart()
		return
	}
	if !a.Begun || f.Start > a.Position {
		a.Begun = true
		a.Position, a.Offset = f.Start, f.Head.Offset
	}
	if !empty && f.Head.Offset == a.Offset {
		a.noteOldest(Witness{Offset: a.Offset, Ms: f.OldestMs}, f.Now)
	}
	a.noteEnd(f)
}

// noteOldest drops the witnesses that prove nothing any more, and adds the log's first record.
func (a *Audit) noteOldest(first Witness, now time.Time) {
	for len(a.Witnesses) > 0 && (a.Witnesses[0].Offset < first.Offset || !a.retains(a.Witnesses[0], now)) {
		a.Witnesses = a.Witnesses[1:]
	}
	if a.retains(first, now) && (len(a.Witnesses) == 0 || first.Offset < a.Witnesses[0].Offset) {
		a.Witnesses = slices.Concat([]Witness{first}, a.Witnesses)
	}
}

// noteEnd adds a witness if the log has grown since the last call, and the previous witness is old enough. The
// record at the earlier log end offset cannot have been appended before that end was seen.
func (a *Audit) noteEnd(f Facts) {
	w, n := a.next, len(a.Witnesses)
	a.next = Witness{Offset: f.End, Ms: f.EndAt.UnixMilli()}
	// w.Ms is 0 on the first call, when no earlier end is known.
	hasGrown := w.Ms != 0 && f.End > w.Offset
	tooSoon := n > 0 && w.Ms-a.Witnesses[n-1].Ms < a.Limits.Ms/maxWitnesses
	if !hasGrown || tooSoon || !a.retains(w, f.Now) {
		return
	}
	if f.Sparse {
		w.Offset = f.End - 1 // the server may have skipped the earlier end, but this offset has a record
	}
	a.Witnesses = append(slices.Clip(a.Witnesses), w)
}

// Restart forgets the log, after an accepted truncation or when missing records are back.
func (a *Audit) Restart() {
	*a = Audit{Limits: a.Limits, configured: a.configured, configuredAt: a.configuredAt, restarted: true}
}
