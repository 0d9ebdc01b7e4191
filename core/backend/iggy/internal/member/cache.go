package member

import (
	"context"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// cache is the member's copy of the journal. One goroutine at a time changes it, and any may read it.
type cache struct {
	self    protocol.Header
	changed func(keys []string) // may be nil
	latest  *pairs.Map          // readers get clones

	state atomic.Pointer[cacheState]
	// published is how far changed has been called. advanced is notified after it.
	published atomic.Pointer[cursor]
	advanced  tasks.Signal
}

type cacheState struct {
	content *pairs.Map
	view    *View
}

// cursor is a position at one controller.
type cursor struct {
	source   uuid.UUID
	position protocol.Position
}

func newCache(self protocol.Header, changed func([]string)) *cache {
	c := &cache{self: self}
	c.replace(pairs.New(), cursor{})
	c.changed = changed
	return c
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
func (c *cache) replace(snapshot *pairs.Map, at cursor) {
	c.latest = snapshot
	c.publish(at, nil)
}

// apply takes the commits that follow the published position.
func (c *cache) apply(commits protocol.FetchResponse) error {
	if err := check(commits.Changes); err != nil {
		return err
	}
	protocol.Apply(c.latest, commits.Changes)
	keys := make([]string, len(commits.Changes))
	for i, change := range commits.Changes {
		keys[i] = change.Key
	}
	c.publish(cursor{c.published.Load().source, commits.Position}, keys)
	return nil
}

func (c *cache) publish(at cursor, keys []string) {
	next := &cacheState{content: c.latest.Clone()}
	if keys == nil || slices.ContainsFunc(keys, inView) {
		next.view = newView(c.self, next.content)
	} else {
		next.view = c.state.Load().view
	}
	c.state.Store(next)
	if c.changed != nil {
		c.changed(keys)
	}
	c.published.Store(&at)
	c.advanced.Notify()
}

func (c *cache) Get(key string) ([]byte, bool) { return c.state.Load().content.Get(key) }

func (c *cache) Scan(prefix string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) { c.state.Load().content.Scan(prefix)(yield) }
}

func (c *cache) Size() int64 { return c.state.Load().content.Size() }

// cachedJournal is the metastore.Journal of a member.
type cachedJournal struct {
	*cache
	lease *lease
	*writer
}

func (j cachedJournal) Current(ctx context.Context) error { return j.lease.current(ctx) }
func (j cachedJournal) Lost() <-chan struct{}             { return j.lease.live.Done() }

// Close does nothing; see Member.Close.
func (cachedJournal) Close() error { return nil }
