// Package revocation ends the sessions of deleted users.
package revocation

import (
	"sync"
	"sync/atomic"
	"time"
)

// Grace is how long a deleted user's sessions last. A script that rewrites the users file, or that deletes a user and
// creates it again, must not end them: Java clients treat the failed login that would follow as fatal.
const Grace = 15 * time.Second

// Source is a source of credentials that knows when its users are deleted.
type Source interface {
	// WatchUser returns the value of sasl.Login.Revoked for a user who has just authenticated.
	WatchUser(user string) (revoked func() bool)
}

// Watch calls WatchUser if credentials is a [Source]. Otherwise it returns nil.
func Watch[T any](credentials T, user string) (revoked func() bool) {
	if source, ok := any(credentials).(Source); ok {
		return source.WatchUser(user)
	}
	return nil
}

// Tracker records when the users who have authenticated were deleted. The zero value is ready to use.
type Tracker struct {
	mu    sync.Mutex
	users map[string]*watched
}

// watched is shared by the sessions of one user.
type watched struct {
	deleted atomic.Pointer[time.Time] // nil while the user exists
}

func (w *watched) revoked() bool {
	deleted := w.deleted.Load()
	return deleted != nil && time.Since(*deleted) >= Grace
}

// update keeps the time of a deletion until the user exists again.
func (w *watched) update(exists bool) {
	if exists {
		w.deleted.Store(nil)
		return
	}
	now := time.Now()
	w.deleted.CompareAndSwap(nil, &now)
}

// Watch returns a function that reports whether a session that begins now must end. exists is false if the user was
// deleted during the authentication.
func (t *Tracker) Watch(user string, exists bool) (revoked func() bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.users == nil {
		t.users = map[string]*watched{}
	}
	w := t.users[user]
	if w == nil {
		w = new(watched)
		t.users[user] = w
	}
	w.update(exists)
	return w.revoked
}

// Update must follow each change of the users. Sessions whose grace has passed stay revoked, even if they were idle, and
// somebody else has got their user's name since.
func (t *Tracker) Update(exists func(user string) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for user, w := range t.users {
		if w.revoked() {
			delete(t.users, user)
			continue
		}
		w.update(exists(user))
	}
}
