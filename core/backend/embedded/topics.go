package embedded

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/util/lists"
)

// partitionsMax bounds the total number of partitions. Each costs about 300
// bytes of memory, even if it is empty.
const partitionsMax = 200_000

// topic is a topic and its partitions. The values behind info and partitions
// are immutable: a change replaces them.
type topic struct {
	name string
	id   uuid.UUID
	dir  string // directory of its segment files
	// epoch is the leader epoch. While the store is open, it changes only for a mirror, a read-only
	// copy of another cluster's topic: when the original's epoch rises, and when the mirror becomes
	// an ordinary topic.
	epoch atomic.Int32
	// dirCreated is true once dir exists. The directory is created with the first segment.
	dirCreated atomic.Bool
	info       atomic.Pointer[backend.Topic]
	partitions atomic.Pointer[[]*partition]
}

// makeDir creates the topic's directory. If sync is set, it also syncs the parent directory.
func (t *topic) makeDir(files vfs.FS, sync bool) error {
	if err := files.MkdirAll(t.dir, dirMode); err != nil {
		return err
	}
	if sync {
		if err := syncDir(files, files.PathDir(t.dir)); err != nil {
			return err
		}
	}
	t.dirCreated.Store(true)
	return nil
}

// sizes returns the size of each partition's log in bytes.
func (t *topic) sizes() []int64 {
	return lists.Map(*t.partitions.Load(), func(p *partition) int64 {
		p.mu.Lock()
		defer p.mu.Unlock()
		return sizeOf(p.segments)
	})
}

// topicTable is the in-memory index of topics.
type topicTable struct {
	*logStorage // for new partitions
	configs     Resolver

	// committing keeps a topic from being deleted while its entries in the metadata store, such as
	// committed offsets, are written. Such writers take the read lock.
	committing sync.RWMutex

	// mu guards the fields below, but not the contents of the topics.
	mu     sync.RWMutex
	byName map[string]*topic
	byID   map[uuid.UUID]*topic
	sorted []backend.Topic // cached result of list; nil after a change
}

func newTopicTable(storage *logStorage, configs Resolver) *topicTable {
	return &topicTable{logStorage: storage, configs: configs, byName: map[string]*topic{}, byID: map[uuid.UUID]*topic{}}
}

// partition looks up a partition by topic ID and index.
func (tt *topicTable) partition(id backend.Partition) (*partition, error) {
	t, err := tt.get(id.Topic)
	if err != nil {
		return nil, err
	}
	ps := *t.partitions.Load()
	if id.Index < 0 || int(id.Index) >= len(ps) {
		return nil, backend.ErrUnknownPartition
	}
	return ps[id.Index], nil
}

func (tt *topicTable) get(id uuid.UUID) (*topic, error) {
	tt.mu.RLock()
	t := tt.byID[id]
	tt.mu.RUnlock()
	if t == nil {
		return nil, backend.ErrUnknownTopic
	}
	return t, nil
}

// named returns the topic with a name, or nil.
func (tt *topicTable) named(name string) *topic {
	tt.mu.RLock()
	defer tt.mu.RUnlock()
	return tt.byName[name]
}

// all returns the topics that exist now, in no order.
func (tt *topicTable) all() []*topic {
	tt.mu.RLock()
	defer tt.mu.RUnlock()
	return slices.AppendSeq(make([]*topic, 0, len(tt.byID)), maps.Values(tt.byID))
}

// list describes all topics, sorted by name.
func (tt *topicTable) list() []backend.Topic {
	tt.mu.RLock()
	sorted := tt.sorted
	tt.mu.RUnlock()
	if sorted != nil {
		return slices.Clone(sorted)
	}
	tt.mu.Lock()
	defer tt.mu.Unlock()
	sorted = make([]backend.Topic, 0, len(tt.byID))
	for _, t := range tt.byID {
		sorted = append(sorted, *t.info.Load())
	}
	slices.SortFunc(sorted, func(a, b backend.Topic) int { return strings.Compare(a.Name, b.Name) })
	tt.sorted = sorted
	return slices.Clone(sorted)
}

func (tt *topicTable) add(t *topic) {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	tt.byName[t.name], tt.byID[t.id], tt.sorted = t, t, nil
}

func (tt *topicTable) remove(t *topic) {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	delete(tt.byName, t.name)
	delete(tt.byID, t.id)
	tt.sorted = nil
}

func (tt *topicTable) newTopic(id uuid.UUID, v topicValue) *topic {
	t := &topic{name: v.Name, id: id, dir: tt.fs.PathJoin(tt.dir.path, topicsDir, id.String())}
	t.partitions.Store(&[]*partition{})
	tt.grow(t, v.Partitions)
	tt.publishInfo(t, v)
	return t
}

// publishInfo resolves a topic's configs and publishes them in t.info.
func (tt *topicTable) publishInfo(t *topic, v topicValue) {
	t.info.Store(&backend.Topic{
		Name: t.name, ID: t.id, Partitions: v.Partitions,
		Overrides: v.Overrides, Config: tt.configs.Resolve(v.Overrides),
	})
}

// grow adds empty partitions until the topic has total partitions.
func (tt *topicTable) grow(t *topic, total int32) {
	ps := slices.Clone(*t.partitions.Load())
	more := make([]partition, int(total)-len(ps))
	for i := range more {
		more[i] = partition{logStorage: tt.logStorage, topic: t, index: int32(len(ps))}
		ps = append(ps, &more[i])
	}
	t.partitions.Store(&ps)
}

// republish makes a topic's changed metadata visible, and invalidates the cached topic list.
func (tt *topicTable) republish(t *topic, v topicValue) {
	tt.publishInfo(t, v)
	tt.mu.Lock()
	defer tt.mu.Unlock()
	tt.sorted = nil
}

// scheduleFlushes starts the flush.ms timer for each of a topic's partitions that has unsynced
// records. It is called after recovery, and after a change of the topic's configs.
func (tt *topicTable) scheduleFlushes(t *topic) {
	ms := t.info.Load().Config.FlushMs
	if ms == 0 || tt.syncWrites {
		return
	}
	for _, p := range *t.partitions.Load() {
		p.w.Lock()
		if p.unsynced {
			p.ensureFlusher().scheduleIn(ms)
		}
		p.w.Unlock()
	}
}
