package host

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/group"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// Save stores the state of a group in place of what was stored; nil forgets it.
type Save func(ctx context.Context, group string, state []byte) error

// Kept has the host keep groups: they outlive their members, by the rules of
// [group.NewKept], their deadlines pass by a timer each from [Host.Run] on, and
// their state is saved. Client identities are retained unless the configuration
// says otherwise.
//
// # Saves
//
// What a step leaves unsaved is saved in a goroutine, and the answers of the step
// wait for it, as do those of later steps that tell of a generation. Heartbeats and
// commits pass. So nobody ever acts on a generation that is not stored: after a
// crash no number comes again with other members. (Kafka stores a generation when
// its leader has synced. Here it is stored also when it begins.)
//
// Saves of one group are made one after the other; while one is made, the next is
// replaced by what comes later. When a save fails, the answers that waited become
// COORDINATOR_NOT_AVAILABLE and a generation that began or got its assignments
// ends with a new rebalance, as in Kafka. That a group became empty is tried again
// until it is stored.
//
// A group of any other type changes with many heartbeats, so its snapshot is taken only when a
// save begins, and one save covers all changes before it. A heartbeat waits only if
// its own member has changed. A failed save is retried until it succeeds.
func Kept(save Save) Option {
	return func(h *Host) {
		ctx, cancel := context.WithCancel(context.Background())
		h.keeper = &keeper{save: save, ctx: ctx, cancel: cancel, closing: make(chan struct{})}
	}
}

// keeper saves the groups of a host.
type keeper struct {
	save    Save
	ctx     context.Context // of the saves
	cancel  context.CancelFunc
	running atomic.Bool // deadlines pass by timers

	mu      sync.Mutex
	closed  bool
	closing chan struct{} // closed with it
	savers  sync.WaitGroup
}

// runs reports that deadlines pass by themselves.
func (k *keeper) runs() bool { return k != nil && k.running.Load() }

// start runs a saver, unless the host is closed.
func (k *keeper) start(saver func()) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.closed {
		k.savers.Go(saver)
	}
	return !k.closed
}

// Restore takes in a group as it was saved; see [group.Restore]. It is for groups
// that the host does not have, before [Host.Run]. Limits are not looked at: what
// was there is there. Of a state that cannot be read only the group's name is
// taken in, and the error says so.
func (c *Host) Restore(id string, state []byte) error {
	g, err := c.restore(id, state)
	if err != nil {
		g, _ = c.restore(id, nil)
	}
	before := group.Mark{State: coordinator.Dead, Rebalances: g.Mark().Rebalances}
	c.totals.settle(group.Usage{}, before, g.Mark())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.groups[id] = &entry{id: id, machine: g, stored: len(state) > 0, downtime: c.downtime()}
	c.moved()
	c.listings.changed()
	return err
}

// Reset drops what was restored, before [Host.Run].
func (c *Host) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.groups {
		dead := group.Mark{State: coordinator.Dead, Rebalances: e.machine.Mark().Rebalances}
		c.totals.settle(group.Usage{}, e.machine.Mark(), dead)
	}
	clear(c.groups)
	c.moved()
	c.listings.changed()
}

// Run lets time pass for kept groups: from now on their deadlines end sessions
// and rebalances.
func (c *Host) Run() { c.setRunning(true) }

// setRunning starts or stops the timers of all groups.
func (c *Host) setRunning(running bool) {
	c.keeper.running.Store(running)
	for _, e := range c.entries() {
		c.acquire(e)
		c.arm(e)
		e.mu.Unlock()
	}
}

// Close stops all timers and waits for the saves under way, but not longer than
// ctx lasts: then they are cut off. Afterwards nothing is saved any more.
func (c *Host) Close(ctx context.Context) {
	c.setRunning(false)
	k := c.keeper
	k.mu.Lock()
	if !k.closed {
		k.closed = true
		close(k.closing)
	}
	k.mu.Unlock()
	stop := context.AfterFunc(ctx, k.cancel)
	k.savers.Wait()
	stop()
	k.cancel()
}

// saveRetries paces the attempts to save a group.
var saveRetries = backoff.Policy{First: time.Second, Max: time.Minute}

// pause waits before the next try: until its time, or until there is more to save,
// or until the host is closed.
func (c *Host) pause(s *saves) { c.sleep(saveRetries.Delay(s.failed), s.more) }

// A consumer group that many members change at once pauses between saves, so that it
// writes about 4 MB a second at most, however many heartbeats arrive.
const (
	pausePerByte = 250 * time.Nanosecond
	longestPace  = 500 * time.Millisecond
	shortestPace = time.Millisecond
)

// pace waits after a save of some bytes, so that the next one covers more changes.
func (c *Host) pace(bytes int) {
	if d := time.Duration(bytes) * pausePerByte; d >= shortestPace {
		c.sleep(min(d, longestPace), nil)
	}
}

// sleep waits for a time, for a value from interrupt, or until the host is closed.
func (c *Host) sleep(d time.Duration, interrupt <-chan struct{}) {
	over := make(chan struct{})
	stop := c.clock.AfterFunc(d, func() { close(over) })
	defer stop()
	select {
	case <-over:
	case <-interrupt:
	case <-c.keeper.closing:
	}
}
