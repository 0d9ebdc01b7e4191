package requests

import (
	"context"
	"strings"
	"sync/atomic"
	"time"
)

// unknownMemberMemory is how long a connection remembers that its client has got UNKNOWN_MEMBER_ID.
const unknownMemberMemory = 30 * time.Second

// Membership is what the client of one connection has learned about its membership of a classic group.
type Membership struct {
	synced  atomic.Bool
	unknown atomic.Pointer[unknownMember]
}

type unknownMember struct {
	group string
	at    time.Time
}

// MembershipOf returns the Membership of a request's connection. A request without a connection gets a new one.
func MembershipOf(ctx context.Context) *Membership {
	if c, ok := ctx.Value(connectionKey{}).(*connection); ok {
		return &c.membership
	}
	return new(Membership)
}

// NoteSync records that the client has completed SyncGroup.
func (m *Membership) NoteSync() { m.synced.Store(true) }

// NoteUnknown records that the client gets UNKNOWN_MEMBER_ID from a group.
func (m *Membership) NoteUnknown(group string) {
	m.unknown.Store(&unknownMember{group: strings.Clone(group), at: time.Now()}) // group may be in the request's buffer
}

// PredatesConnection reports whether the client has just learned that it has lost a membership of the group, which it
// had obtained before it opened this connection.
func (m *Membership) PredatesConnection(group string) bool {
	last := m.unknown.Load()
	return !m.synced.Load() && last != nil && last.group == group && time.Since(last.at) < unknownMemberMemory
}
