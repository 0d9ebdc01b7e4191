package share

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/share/window"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// key identifies a share partition.
type key struct {
	group string
	backend.Partition
}

// name is the key in backend.Entries. The partition comes first: the state belongs to it.
func (k key) name() string { return fmt.Sprintf("%s/%d/%s", k.Topic, k.Index, k.group) }

func appendKeys(keys []key, group string, ids []backend.Partition) []key {
	for _, id := range ids {
		keys = append(keys, key{group, id})
	}
	return keys
}

func parseKey(name string) (k key, ok bool) {
	topic, rest, _ := strings.Cut(name, "/")
	index, group, ok := strings.Cut(rest, "/")
	id, badTopic := uuid.Parse(topic)
	n, badIndex := strconv.ParseInt(index, 10, 32)
	return key{group, backend.Partition{Topic: id, Index: int32(n)}}, ok && badTopic == nil && badIndex == nil // #nosec G115 -- parsed as 32 bits
}

// partition is a share partition in memory: its window, and the fetches that read it or wait for it.
type partition struct {
	key
	// topicSize is how many partitions the topic had when the group began to read it, or 0 if it
	// began with offsets for only some. Partitions from that index on start at their first record.
	topicSize int32
	// instance is a random number; see coordinator.ShareOffset.Instance.
	instance uint64
	// stored is set once the start offset is stored. Before that, a crash could move it past
	// records that have been delivered.
	stored atomic.Bool

	// closed is set, with mu held, when this gateway gives the partition up. The window then stays
	// as it is.
	closed atomic.Bool

	// reading is a semaphore with one permit, held by the fetch that reads the log. Concurrent fetches would read the
	// same records, which only one of them can acquire. It guards sizes and rebuilt.
	reading chan struct{}
	sizes   sizeEstimate
	rebuilt *bool // nil until Service.rebuildsBatches knows

	// lettering is a semaphore with one permit. It is held while dead letters are written, and while an operator retries
	// or drops records, so that no record gets a letter after that.
	lettering chan struct{}
	// lettersFailing is since when its dead letters cannot be written, and lettersLogged when the log last named one.
	// deadLetters.work owns both.
	lettersFailing, lettersLogged time.Time

	waiters waitQueue
	// readers is set when the registry adds the partition.
	readers *shareReaders

	mu     sync.Mutex
	window *window.Window
	// leaderEpoch is the epoch of the log that the window's offsets refer to.
	leaderEpoch int32
	// progress is the window's Progress that readers knows.
	progress int64
}

func newPartition(k key, topicSize, leaderEpoch int32, w *window.Window) *partition {
	return &partition{
		key: k, topicSize: topicSize, leaderEpoch: leaderEpoch, window: w,
		instance: rand.Uint64(), // #nosec G404 -- it is no secret
		reading:  make(chan struct{}, 1), lettering: make(chan struct{}, 1),
	}
}

// with runs fn while the partition is locked.
func (p *partition) with(fn func(*window.Window)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fn(p.window)
}

// change runs a transition, and wakes a waiting fetch if it reports a change. It does nothing
// once the partition is closed.
func (p *partition) change(transition func(*window.Window) bool) (changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	changed = !p.closed.Load() && transition(p.window)
	if changed {
		p.waiters.notify()
		p.reportProgress()
	}
	return changed
}

// reportProgress keeps p.readers up to date. The caller holds p.mu.
func (p *partition) reportProgress() {
	if progress := p.window.Progress(); progress != p.progress && p.readers != nil {
		p.progress = progress
		p.readers.move(p, progress)
	}
}

// lockLetters takes the permit of p.lettering.
func (p *partition) lockLetters(ctx context.Context) (unlock func(), _ error) {
	select {
	case p.lettering <- struct{}{}:
		return func() { <-p.lettering }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (p *partition) close() {
	p.change(func(*window.Window) bool {
		p.closed.Store(true)
		return true
	})
}

// drained reports whether no member could acquire a record below end, under the limits of a claim. A closed
// partition is not drained, because every fetch has to learn of its move.
func (p *partition) drained(c window.Claim, end int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.Member, c.Departures = "", math.MaxUint64 // nothing is left to others than this one
	offset, ok := p.window.Next(&c)
	return !p.closed.Load() && (!ok || offset >= end)
}

func (p *partition) epoch() int32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leaderEpoch
}

func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// The stored value is the format version (1 byte), the topic size and the leader epoch (4 bytes
// each, big-endian), and the window's snapshot.
const (
	formatVersion = 1
	headerSize    = 9
)

func (p *partition) encode() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	value := append(make([]byte, 0, 32), formatVersion)
	value = binary.BigEndian.AppendUint32(value, uint32(p.topicSize))   // #nosec G115 -- not negative
	value = binary.BigEndian.AppendUint32(value, uint32(p.leaderEpoch)) // #nosec G115 -- not negative
	return p.window.AppendSnapshot(value)
}

func decode(name string, value []byte) (*partition, error) {
	if err := format.SharePartition.Check(value); err != nil {
		return nil, err
	}
	k, ok := parseKey(name)
	if !ok || len(value) < headerSize || value[0] != formatVersion {
		return nil, window.ErrCorrupt
	}
	topicSize, leaderEpoch := binary.BigEndian.Uint32(value[1:]), binary.BigEndian.Uint32(value[5:])
	w, err := window.Restore(value[headerSize:])
	if err != nil || topicSize > math.MaxInt32 || leaderEpoch > math.MaxInt32 {
		return nil, window.ErrCorrupt
	}
	p := newPartition(k, int32(topicSize), int32(leaderEpoch), w)
	p.stored.Store(true)
	return p, nil
}
