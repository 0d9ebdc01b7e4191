package logstart

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// RequestLifetime is how long a request may take to arrive. Linux retransmits the data of a closed connection
// for up to two minutes, and TCP allows a segment another two. Against a proxy that holds a request for
// longer, only the pins protect.
const RequestLifetime = 5 * time.Minute

// These are the reasons why segments stay.
var (
	ErrUnpinned   = errors.New("no segment is deleted until every Iggy node has the consumer offset that limits deletions")
	ErrUnanswered = errors.New("no segment is deleted while an unanswered request to delete some may still reach Iggy")
	ErrBlocked    = errors.New("the Iggy server keeps segments that are no longer needed; a native consumer's stored offset may hold them")
)

// Pin is what the journal stores about the deletions of a partition's segments.
type Pin struct {
	// Pinned is true once the partition may have a pin, which keeps the messages from Keep on.
	Pinned bool             `json:"pinned,omitempty"`
	Keep   message.Position `json:"keep,omitempty"`
	// Everywhere is true once every node of a cluster has shown a pin that is not above Keep.
	Everywhere bool `json:"everywhere,omitempty"`
	// Request is the last request to delete segments that a cluster may have received.
	Request Request `json:"request,omitzero"`
}

// Request is a request to delete segments from a log that began at First.
type Request struct {
	First message.Position `json:"first"`
	// SentMs is in ms since the epoch.
	SentMs int64 `json:"sent"`
	// Blocked is true if it was answered, and has shown no effect.
	Blocked bool `json:"blocked,omitempty"`
}

// Replica is what one node says about its pin.
type Replica struct {
	Node string
	// Known is false if the node could not tell. Offset is the consumer offset, if Stored is true.
	Known, Stored bool
	Offset        uint64
}

// Offset returns the consumer offset that the server stores for the pin. That is the last position given up.
func (p Pin) Offset() uint64 { return uint64(max(p.Keep, 1) - 1) } // #nosec G115 -- not negative

// Raise gives up the messages before a position.
func (p *Pin) Raise(keep message.Position) {
	p.Pinned = true
	p.Keep = max(p.Keep, keep)
}

// Lower keeps the messages from a position on again, after an accepted loss. A node that lags still has the
// higher pin, or has lost its pin with the records, so all have to show theirs again.
func (p *Pin) Lower(keep message.Position) {
	p.Keep = min(p.Keep, keep)
	p.Everywhere = false
}

// Recover raises the pin to the consumer offset that the server has, because a power failure can cut the latest
// pin out of the journal. It raises it no further than the log's start. The server's offset may be from before a
// call of Lower, so it must not give up messages that still exist.
func (p *Pin) Recover(offset uint64, start message.Position) {
	p.Raise(min(message.Position(offset)+1, start)) // #nosec G115 -- the server stores no offset beyond the log
}

// CheckNodes returns ErrUnpinned if a node could delete a message from Keep on.
func (p Pin) CheckNodes(replicas []Replica) error {
	var lacking []string
	for _, r := range replicas {
		// A node that cannot tell its pin is safe only if all nodes have shown theirs before.
		safe := p.Everywhere
		if r.Known {
			safe = r.Stored && r.Offset <= p.Offset()
		}
		if !safe {
			lacking = append(lacking, r.Node)
		}
	}
	if lacking != nil {
		return fmt.Errorf("%w; start or reconnect %s", ErrUnpinned, strings.Join(lacking, " and "))
	}
	return nil
}

// checkRequest returns an error while the last request may still delete segments of a log that begins at first.
// That holds for an answered request too, because the node that has shown this start may lag behind the node
// that has executed the request.
func (p Pin) checkRequest(first message.Position, now time.Time) error {
	switch r := p.Request; {
	// There is no request, or the start has moved since it was sent, or it is too old to arrive.
	case r == Request{}, first > r.First, now.Sub(time.UnixMilli(r.SentMs)) >= RequestLifetime:
		return nil
	case r.Blocked:
		return ErrBlocked
	}
	return ErrUnanswered
}

// Begin records a request for a cluster whose log begins at first, or returns why none may be sent. The journal
// must have the result before the request is sent.
func (p *Pin) Begin(first message.Position, replicas []Replica, now time.Time) error {
	if err := cmp.Or(p.CheckNodes(replicas), p.checkRequest(first, now)); err != nil {
		return err
	}
	p.Everywhere = true
	p.Request = Request{First: first, SentMs: now.UnixMilli()}
	return nil
}

// Withdraw records that the request was refused, or never sent.
func (p *Pin) Withdraw() { p.Request = Request{} }

// Block records that the request was answered, and has shown no effect.
func (p *Pin) Block() { p.Request.Blocked = p.Request != Request{} }
