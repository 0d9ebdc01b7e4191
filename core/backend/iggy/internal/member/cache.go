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

// cache is the member's copy of the journal, which it loads and updates from the controller. It has only the keys that
// metastore.Cached selects. One goroutine at a time changes it, and any may read it.
type cache struct {
	self    protocol.Header
	changed func(keys []string) // Deps.Changed; may be nil
	latest  *pairs.Map          // only for the goroutine that changes the cache; the others get a clone in state

	state atomic.Pointer[cacheState]
	// published is the position up to which changes are visible in state and have been passed to changed. A caller that
	// waits for a position reads published, and advanced wakes it after each update.
	published atomic.Pointer[cursor]
	advanced  tasks.Signal
}

// cacheState is what other goroutines see of the cache. It is immutable.
type cacheState struct {
	content *pairs.Map
	view    *View
}

// cursor is a position in one controller's sequence of commits. Each controller counts its own positions.
type cursor struct {
	source   uuid.UUID // the incarnation of that controller
	position protocol.Position
}

func newCache(self protocol.Header, changed func([]string)) *cache {
	c := &cache{self: self}
	c.replace(pairs.New(), cursor{})
	c.changed = changed
	return c
}

// checkReadable returns an error if this release cannot read one of the values. A controller of a newer release may write
// those.
func checkReadable(changes []protocol.Change) error {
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

// replace replaces the cache's content with a snapshot.
func (c *cache) replace(snapshot *pairs.Map, at cursor) {
	c.latest = snapshot
	c.publish(at, nil)
}

// apply updates the cache with the commits that follow the published position.
func (c *cache) apply(commits protocol.FetchResponse) error {
	if err := checkReadable(commits.Changes); err != nil {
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

// publish makes c.latest visible to other goroutines, calls changed, and then wakes those who wait for the position.
// keys lists what has changed, and is nil after a snapshot.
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

// cachedJournal is the metastore.Journal of a member. It reads from the cache, and sends changes to the controller.
type cachedJournal struct {
	*cache
	lease *lease
	*writer
}

func (j cachedJournal) Current(ctx context.Context) error { return j.lease.current(ctx) }
func (j cachedJournal) Lost() <-chan struct{}             { return j.lease.live.Done() }

// Close does nothing; see Member.Close.
func (cachedJournal) Close() error { return nil }
