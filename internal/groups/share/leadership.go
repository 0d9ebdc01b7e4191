package share

import (
	"maps"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
)

// leadership tracks the partitions whose share state this gateway holds in memory, and decides whether the gateway may
// serve and store that state. If this gateway is the only active one, it always may.
type leadership struct {
	gateways backend.Gateways // nil if this gateway is the only one

	mu   sync.RWMutex
	held map[backend.Partition]tenure
}

// tenure is the time from loading a partition's share state to dropping it.
type tenure struct {
	epoch int32
	// ending is set while the last changes are stored.
	ending bool
}

func newLeadership(gateways backend.Gateways) *leadership {
	return &leadership{gateways: gateways, held: map[backend.Partition]tenure{}}
}

// leads reports whether this gateway leads a partition, and in which epoch.
func (l *leadership) leads(id backend.Partition) (epoch int32, ok bool) {
	leader := l.gateways.Leader(id)
	return leader.Epoch, leader.ID == l.gateways.Membership().Self
}

// serves reports whether this gateway leads a partition, and has loaded its state in this epoch.
func (l *leadership) serves(id backend.Partition) bool {
	if l.gateways == nil {
		return true
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.servesLocked(id)
}

func (l *leadership) servesLocked(id backend.Partition) bool {
	t, held := l.held[id]
	epoch, leads := l.leads(id)
	return held && leads && !t.ending && t.epoch == epoch
}

// awaitsLoad reports whether this gateway leads a partition, but does not serve it yet.
func (l *leadership) awaitsLoad(id backend.Partition) bool {
	if l.serves(id) {
		return false
	}
	_, leads := l.leads(id)
	return leads
}

// whileStorable runs use if this gateway may store a partition's state, and reports whether it did. The gateway may do
// so if no other gateway can have changed the state since it was loaded: the leader epoch is the same, and no other
// gateway leads. Unlike serves, that still holds while the partition is being released.
//
// No tenure begins or ends while use runs. use must not block or call the methods of l.
func (l *leadership) whileStorable(id backend.Partition, use func()) (storable bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.gateways != nil {
		t, held := l.held[id]
		leader := l.gateways.Leader(id)
		ledByOther := leader.ID != backend.NoGateway && leader.ID != l.gateways.Membership().Self
		if !held || t.epoch != leader.Epoch || ledByOther {
			return false
		}
	}
	use()
	return true
}

// outdated reports whether the state that is held of a partition must not be stored any more.
func (l *leadership) outdated(id backend.Partition) bool { return !l.whileStorable(id, func() {}) }

// whileServing runs change if this gateway serves all the partitions, and otherwise returns backend.ErrNotLeader. No
// tenure begins or ends while change runs. change must not block or call the methods of l.
func (l *leadership) whileServing(ids []backend.Partition, change func()) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.gateways != nil && slices.ContainsFunc(ids, func(id backend.Partition) bool { return !l.servesLocked(id) }) {
		return backend.ErrNotLeader
	}
	change()
	return nil
}

func (l *leadership) begin(id backend.Partition, epoch int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held[id] = tenure{epoch: epoch}
}

// stopServing marks the tenures of some partitions as ending, and returns the partitions that had a tenure.
func (l *leadership) stopServing(ids []backend.Partition) map[backend.Partition]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	stopped := map[backend.Partition]bool{}
	for _, id := range ids {
		if t, held := l.held[id]; held {
			l.held[id], stopped[id] = tenure{epoch: t.epoch, ending: true}, true
		}
	}
	return stopped
}

func (l *leadership) end(ids []backend.Partition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range ids {
		delete(l.held, id)
	}
}

func (l *leadership) partitions() []backend.Partition {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return slices.Collect(maps.Keys(l.held))
}
