package embedded_test

import (
	"fmt"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/test/alloctest"
	"github.com/iggykafka/gateway/internal/test/txntest"
	"github.com/iggykafka/gateway/security/acls"
)

// Work follows what has changed, not what is stored. TestGrowth fills a store with each of the contents
// below, at a size and at ten times that size, and does all of the work on it. The cost must be the same,
// unless the row lists it as linear. -v prints the costs.

var (
	everything = []measure{bytesWritten, bytesRead, fileOperations, allocations, bytesAllocated}
	loading    = []measure{allocations}
)

const (
	filling    = "fill"
	stopping   = "stop"
	starting   = "start"
	recovering = "start after a power failure"
)

var growthTable = []struct {
	contents string
	size     int
	fill     func(g *grower, n int)
	linear   map[string][]measure // by work, besides alwaysLinear
}{
	// After a power failure, each partition gets a new checkpoint.
	{"partitions", 30, (*grower).addPartitions, map[string][]measure{starting: loading, recovering: everything}},
	// A search by time copies the list of segments.
	{"segments", 30, (*grower).addSegments, map[string][]measure{starting: loading, recovering: loading, "find a time": {bytesAllocated}}},
	{"keys", 500, (*grower).addKeys, nil},
	{"producers", 200, (*grower).addProducers, nil},
	{"transactions", 200, (*grower).addTransactions, nil},
	{"groups", 200, (*grower).addGroups, nil},
	{"ACLs", 200, (*grower).addACLs, map[string][]measure{starting: loading, recovering: loading}},
}

// A start checks the format of all metadata, and Pebble may merge its files when it opens and closes.
var alwaysLinear = map[string][]measure{
	filling:    everything,
	stopping:   {bytesRead, fileOperations, bytesAllocated},
	starting:   {bytesRead, fileOperations, bytesAllocated},
	recovering: {bytesRead, fileOperations, bytesAllocated},
}

var growthWork = []struct {
	name         string
	prepare, run func(*grower) // prepare is not counted
}{
	{"produce", nil, (*grower).produce},
	{"commit and abort", nil, func(g *grower) { g.addTransactions(2) }},
	{"fetch", (*grower).produce, (*grower).fetch},
	{"find a time", nil, (*grower).findTime},
	{"commit offsets", nil, func(g *grower) { g.addGroups(1) }},
	{"create a topic", nil, (*grower).createScratch},
	{"create an ACL", nil, func(g *grower) { g.addACLs(1) }},
	{"checkpoint", (*grower).produce, (*grower).tick},
	{"retention", (*grower).produce, func(g *grower) { g.store.Retain() }},
	{"compaction", (*grower).produce, func(g *grower) { g.store.Compact() }},
	{"delete records", nil, (*grower).deleteRecords},
	{"delete a topic", (*grower).useScratch, func(g *grower) { die(g.store.DeleteTopic(g.Context(), g.scratch.Topic)) }},
	{"delete a group", func(g *grower) { die(commitAt(g.box, g.p, 1)) }, func(g *grower) { die(g.store.DeleteOffsets(g.Context(), "g")) }},
	{"delete an ACL", func(g *grower) { g.addACLs(1) }, (*grower).deleteACL},
	{stopping, func(g *grower) { g.start(); g.produce() }, (*grower).stop},
	{starting, (*grower).stop, (*grower).start},
	{recovering, (*grower).failPower, (*grower).start},
}

// noise is by how much equal work can differ, as Pebble's files and the pools of buffers do.
var noise = cost{bytesWritten: 500, bytesRead: 10_000, fileOperations: 10, allocations: 150, bytesAllocated: 20_000}

func TestGrowth(t *testing.T) { // not parallel, because it counts the allocations of the process
	// A sync.Pool has a list for each processor, and each garbage collection drains it.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for _, row := range growthTable {
		t.Run(row.contents, func(t *testing.T) {
			runtime.GC()
			var costs [2]map[string]cost
			for i, size := range []int{row.size, 10 * row.size} {
				synctest.Test(t, func(t *testing.T) { costs[i] = newGrower(t).costs(func(g *grower) { row.fill(g, size) }) })
			}
			for _, work := range slices.Sorted(maps.Keys(costs[0])) {
				small, large := costs[0][work], costs[1][work]
				t.Logf("%s: %v, and then %v", work, small, large)
				for m := range measures {
					limit := small[m] + small[m]/4 + noise[m]
					switch {
					case m >= allocations && alloctest.Race:
						continue
					case row.contents == "keys" && work == filling && m == bytesRead:
						limit *= 100 // compaction reads the log once for each table of keys
					case slices.Contains(alwaysLinear[work], m), slices.Contains(row.linear[work], m):
						limit += 24 * small[m] // a quadratic cost is 100 times as high
					}
					assert.LessOrEqual(t, large[m], limit, "%s: %s, up from %d", work, m, small[m])
				}
			}
		})
	}
}

// grower is a store on a disk with a meter.
type grower struct {
	*box
	meter      meter
	disk       *vfs.MemFS // not crashable, because that kind copies a directory's entries at each sync
	at         clock
	acls       *acls.List
	p, scratch backend.Partition
	serial     int64 // of the last producer, group, topic or ACL
}

func newGrower(t *testing.T) *grower {
	g := &grower{box: &box{TB: t, cfg: withoutSync()}, disk: vfs.NewMem(), at: clock{time.UnixMilli(recordtest.Time)}}
	g.cfg.Dir = "/data"
	g.cfg.Compaction.Rate = 0
	g.cfg.Compaction.Memory = 64 << 10 // 1,024 keys
	g.opts.Now = func() time.Time { return g.at.now }
	g.opts.BootID = func() string { return "" } // every unclean stop is a power failure
	g.start()
	t.Cleanup(g.stop)
	g.p = newTopic(g.box, "t", "segment.ms", "1000")
	return g
}

// costs returns the lowest cost of each work in three runs, which leaves out caches that fill and slices that double.
func (g *grower) costs(add func(*grower)) map[string]cost {
	costs := map[string]cost{filling: g.meter.costOf(func() { add(g); g.tick() })}
	roll(&g.at)
	for range 5 { // so that the work concerns the same records at each size
		g.produce()
	}
	for _, work := range growthWork {
		if g.store != nil {
			g.tick()
			die(g.store.FlushMetadata())
		}
		for run := range 3 {
			if work.prepare != nil {
				work.prepare(g)
			}
			c := g.meter.costOf(func() { work.run(g) })
			for m := range c {
				if run > 0 {
					c[m] = min(c[m], costs[work.name][m])
				}
			}
			costs[work.name] = c
		}
	}
	return costs
}

func (g *grower) next() int64 {
	g.serial++
	return g.serial
}

func (g *grower) start() {
	if g.store != nil {
		return
	}
	g.fs = g.meter.wrap(g.disk)
	g.acls = acls.New(g.open(), acls.Config{Max: 1 << 20})
	die(g.acls.Load(g.Context()))
}

func (g *grower) stop() {
	g.acls.Close()
	g.close()
}

func (g *grower) failPower() {
	g.produce()
	g.tick()
	synctest.Wait()
	after := vfs.NewMem()
	_, err := vfs.Clone(g.disk, after, g.cfg.Dir, g.cfg.Dir)
	require.NoError(g, err)
	g.stop()
	g.disk = after
}

// tick saves the checkpoints, and hands them to the disk.
func (g *grower) tick() {
	die(g.store.Tick())
	g.store.WriteUnsynced("")
}

func (g *grower) produce() { put(g.box, g.p, pairs(g.at.ms(), "k=v").From(g.next(), 0, 0)) }

func (g *grower) fetch() {
	end := txntest.Stable(g, g.store, g.p).End
	got, _, err := g.store.Read(g.Context(), backend.Read{Partition: g.p, Offset: end - 1, MaxBytes: 1 << 20})
	require.NoError(g, err)
	require.NotEmpty(g, got)
}

func (g *grower) findTime() {
	found, err := g.store.FindTime(g.Context(), g.p, g.at.ms())
	require.NoError(g, err)
	require.Equal(g, g.at.ms(), found.Timestamp)
}

func (g *grower) deleteRecords() {
	deleteTo(g.box, g.p, txntest.Stable(g, g.store, g.p).Start+4)
	g.tick()
}

func (g *grower) createScratch() { g.scratch = newTopic(g.box, fmt.Sprint("scratch-", g.next())) }

func (g *grower) useScratch() {
	g.createScratch()
	put(g.box, g.scratch, pairs(g.at.ms(), "k=v"))
	die(commitAt(g.box, g.scratch, 1))
}

func (g *grower) addPartitions(n int) {
	die(g.store.GrowTopic(g.Context(), g.p.Topic, int32(n)))
	for i := range int32(n) {
		put(g.box, backend.Partition{Topic: g.p.Topic, Index: i}, pairs(g.at.ms(), "k=v").From(0, 0, 0))
	}
}

func (g *grower) addSegments(n int) {
	for range n {
		roll(&g.at)
		put(g.box, g.p, pairs(g.at.ms(), "k=v", "k=v", "k=v", "k=v", "k=v", "k=v", "k=v"))
	}
}

// addKeys writes each key twice to one segment, and compacts it.
func (g *grower) addKeys(n int) {
	g.p = newTopic(g.box, "compacted", "segment.ms", "1000", "cleanup.policy", "compact,delete", "min.cleanable.dirty.ratio", "0.01")
	for first := 0; first < 2*n; first += 100 {
		batch := recordtest.New()
		for i := range 100 {
			batch.Records = append(batch.Records, pair(fmt.Sprintf("%09d=0123456789", (first+i)%n), g.at.ms()))
		}
		put(g.box, g.p, batch)
	}
	roll(&g.at)
	g.produce()
	for range 10 {
		g.store.Compact()
	}
	require.Len(g, left(g, g.store, g.p), n+1)
}

func (g *grower) addProducers(n int) {
	for range n {
		g.produce()
	}
}

// addTransactions uses a new producer for each, as Flink does, and aborts every other one.
func (g *grower) addTransactions(n int) {
	for i := range n {
		transact(g.box, g.p, pairs(g.at.ms(), "k=v").From(g.next(), 0, 0))
		mark(g.box, g.p, g.serial, 0, i%2 == 0)
	}
}

func (g *grower) addGroups(n int) {
	for range n {
		group := fmt.Sprint("group-", g.next())
		die(g.store.CommitOffsets(g.Context(), group, []backend.Commit{{Partition: g.p}}))
		die(g.store.SaveGroup(g.Context(), group, []byte{1}))
	}
}

func (g *grower) addACLs(n int) {
	for range n {
		die(g.acls.CreateACLs(g.Context(), []security.ACL{{
			Type: kmsg.ACLResourceTypeTopic, Pattern: kmsg.ACLResourcePatternTypePrefixed, Name: fmt.Sprint(g.next()),
			Principal: "User:a", Host: "*", Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow,
		}})[0])
	}
}

func (g *grower) deleteACL() {
	deleted := g.acls.DeleteACLs(g.Context(), []security.ACLFilter{{
		Type: kmsg.ACLResourceTypeTopic, Pattern: kmsg.ACLResourcePatternTypePrefixed, Name: new(fmt.Sprint(g.serial)),
		Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny,
	}})
	require.Len(g, deleted[0].ACLs, 1)
}
