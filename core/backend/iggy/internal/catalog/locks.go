package catalog

import (
	"context"
	"sync"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/topicname"
)

// Iggy can take minutes to create or delete partitions. That work must not block refreshes: the lookup of an unknown
// topic waits for a refresh, and the client's later requests wait behind that lookup. So one lock for all changes would
// not do. A change takes up to three locks, in this order:
//
//  1. The lock of the topic's name, for the whole change, so changes of one topic never overlap. Names that differ only
//     in dots and underscores share a lock, so that a creation sees an earlier one that it collides with.
//  2. A permit, for the whole change, if it creates or deletes partitions. There are few permits, so that such changes
//     leave connections free for other requests. A change of the topic defaults concerns every topic, and takes all
//     permits.
//  3. admin, which refreshes take too. The change releases it while Iggy works on the partitions.
//
// A refresh can therefore see a change that is half done. New partitions may still show the messages of a deleted topic
// at that point, so the refresh leaves them out; see Catalog.unfinished.

// permitsFor returns how many topics may gain or lose partitions at once. It is one less than the number of connections
// that such a change can occupy. Iggy 0.9 responds before the partitions are ready, and the driver then waits for them
// on one of the four permanent connections for polls. The other servers do the work during the request, which occupies
// one of the admin connections, of which there are two by default.
func permitsFor(caps driver.Capabilities) int64 {
	if caps.BackgroundPartitions {
		return 3
	}
	return 1
}

// The number of permits that a change of one topic takes.
const (
	changesConfigs    = 0
	changesPartitions = 1
)

// nameLocks has a lock for each topic name. The zero value is ready to use.
type nameLocks struct {
	held sync.Map // from a name to a channel that unlock closes
}

func (l *nameLocks) lock(ctx context.Context, name string) (unlock func(), _ error) {
	released := make(chan struct{})
	for {
		holder, taken := l.held.LoadOrStore(name, released)
		if !taken {
			return func() {
				l.held.Delete(name)
				close(released)
			}, nil
		}
		select {
		case <-holder.(chan struct{}):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// lock takes admin.
func (c *Catalog) lock(ctx context.Context) error { return c.admin.Acquire(ctx, 1) }

func (c *Catalog) unlock() { c.admin.Release(1) }

// beginChange takes the given number of permits, and then admin. It refreshes the cache unless that is current. The
// caller releases the locks by calling end. After an error, no lock is held.
func (c *Catalog) beginChange(ctx context.Context, permits int64) (end func(), _ error) {
	if c.deps.Guard.TopicsUnsaved() {
		return nil, diskguard.ErrUnsaved
	}
	if permits > 0 { // even a request for none would queue behind the others
		if err := c.permits.Acquire(ctx, permits); err != nil {
			return nil, err
		}
	}
	if err := c.lock(ctx); err != nil {
		c.permits.Release(permits)
		return nil, err
	}
	end = func() {
		c.unlock()
		c.permits.Release(permits)
	}
	if c.outdated || c.cache.age() > missAge {
		if err := c.refreshLocked(ctx); err != nil {
			end()
			return nil, err
		}
	}
	return end, nil
}

// beginChangeNamed is beginChange for one topic, which need not exist. It takes the lock of the topic's name first.
func (c *Catalog) beginChangeNamed(ctx context.Context, name string, permits int64) (end func(), _ error) {
	unlockName, err := c.names.lock(ctx, topicname.Key(name))
	if err != nil {
		return nil, err
	}
	endChange, err := c.beginChange(ctx, permits)
	if err != nil {
		unlockName()
		return nil, err
	}
	return func() {
		endChange()
		unlockName()
	}, nil
}

// beginChangeOf is beginChangeNamed for an existing topic, which it also returns. It starts over if the topic was
// renamed while it waited for the locks.
func (c *Catalog) beginChangeOf(ctx context.Context, id uuid.UUID, permits int64) (_ *Topic, end func(), _ error) {
	t, err := c.lookup(ctx, id)
	for err == nil {
		name := t.Info.Name
		end, err = c.beginChangeNamed(ctx, name, permits)
		if err != nil {
			break
		}
		t, err = c.cached(id)
		if err == nil && t.Info.Name == name {
			return t, end, nil
		}
		end() // the topic is gone, or a native client has renamed it
	}
	return nil, nil, err
}

// unlocked releases admin while work changes something in Iggy. It always takes admin again before it returns, even if
// the client's request has ended, because the caller has to record the outcome.
func (c *Catalog) unlocked(work func() error) error {
	c.unlock()
	defer func() {
		_ = c.lock(context.Background()) // it fails only with its context
		c.outdated = true
	}()
	return work()
}

// prepare is like unlocked, for work that creates a topic or adds partitions to it. Until work returns, refreshes show
// the topic as before, or not at all if before is nil.
func (c *Catalog) prepare(name string, before *Topic, work func() error) error {
	c.unfinished[name] = before
	defer delete(c.unfinished, name)
	return c.unlocked(work)
}
