package member

import (
	"context"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/notify"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
)

// mirror is the member's copy of the journal. One goroutine at a time changes it, and any may read it.
type mirror struct {
	self    protocol.Header
	changed func(keys []string) // may be nil
	latest  *pairs.Map          // readers get clones

	state atomic.Pointer[mirrorState]
	// published is how far changed has been called. advanced is notified after it.
	published atomic.Pointer[cursor]
	advanced  notify.Signal
}

type mirrorState struct {
	content *pairs.Map
	view    *View
}

// cursor is a position at one controller.
type cursor struct {
	source   uuid.UUID
	position protocol.Position
}

func newMirror(self protocol.Header, changed func([]string)) *mirror {
	m := &mirror{self: self}
	m.replace(pairs.New(), cursor{})
	m.changed = changed
	return m
}

// check refuses values that this version cannot read, which a newer controller may write.
func check(changes []protocol.Change) error {
	for _, c := range changes {
		if c.Delete {
			continue
		}
		if err := protocol.Check(c.Key, c.Value); err != nil {
			return err
		}
	}
	return nil
}

// replace takes a snapshot.
func (m *mirror) replace(snapshot *pairs.Map, at cursor) {
	m.latest = snapshot
	m.publish(at, nil)
}

// apply takes the commits that follow the published position.
func (m *mirror) apply(commits protocol.FetchResponse) error {
	if err := check(commits.Changes); err != nil {
		return err
	}
	protocol.Apply(m.latest, commits.Changes)
	keys := make([]string, len(commits.Changes))
	for i, c := range commits.Changes {
		keys[i] = c.Key
	}
	m.publish(cursor{m.published.Load().source, commits.Position}, keys)
	return nil
}

func (m *mirror) publish(at cursor, keys []string) {
	next := &mirrorState{content: m.latest.Clone()}
	if keys == nil || slices.ContainsFunc(keys, protocol.IsLeadership) {
		next.view = newView(m.self, next.content)
	} else {
		next.view = m.state.Load().view
	}
	m.state.Store(next)
	if m.changed != nil {
		m.changed(keys)
	}
	m.published.Store(&at)
	m.advanced.Notify()
}

func (m *mirror) Get(key string) ([]byte, bool) { return m.state.Load().content.Get(key) }

func (m *mirror) Scan(prefix string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) { m.state.Load().content.Scan(prefix)(yield) }
}

func (m *mirror) Size() int64 { return m.state.Load().content.Size() }

// mirrorJournal is the metastore.Journal of a member.
type mirrorJournal struct {
	*mirror
	lease *lease
	*writer
}

func (j mirrorJournal) Current(ctx context.Context) error { return j.lease.current(ctx) }
func (j mirrorJournal) Lost() <-chan struct{}             { return j.lease.live.Done() }

// Close does nothing; see Member.Close.
func (mirrorJournal) Close() error { return nil }
