package sizelimit_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/sizelimit"
)

// These tests state the manual's rules for generated stores. They use none of the package's helpers or constants.

const (
	mib   = 1 << 20
	limit = 1024 * mib
	day   = 24 * 60 * 60 * 1000
)

// kinds are the topics of generated stores, by name, with whether their owners expect to keep every record.
var kinds = []struct {
	name   string
	config topicconfig.Config
	keeps  bool
}{
	{"week", topicconfig.Config{Delete: true, RetentionMs: 7 * day, RetentionBytes: -1}, false},
	{"years", topicconfig.Config{Delete: true, RetentionMs: 7 * 365 * day, RetentionBytes: 1 << 40}, false},
	{"windows", topicconfig.Config{Delete: true, Compact: true, RetentionMs: day}, false},
	{"unlimited", topicconfig.Config{Delete: true, RetentionMs: -1, RetentionBytes: -1}, true},
	{"history", topicconfig.Config{Delete: true, RetentionMs: math.MaxInt64}, true},
	{"century", topicconfig.Config{Delete: true, RetentionMs: 36500 * day}, true},
	{"by-size", topicconfig.Config{Delete: true, RetentionMs: -1, RetentionBytes: 1 << 40}, true},
	{"table", topicconfig.Config{Compact: true, RetentionMs: day}, true},
	{"_internal", topicconfig.Config{Delete: true, RetentionMs: day}, true},
	{"state", topicconfig.Config{Delete: true, RetentionMs: day}, true},
	{"mirror", topicconfig.Config{Delete: true, RetentionMs: day, MirrorSource: "s"}, true},
}

// world is a generated store, and its plan.
type world struct {
	sizelimit.Store
	plan sizelimit.Plan
	logs []*modelLog
}

type modelLog struct {
	sizelimit.Partition
	ref       sizelimit.Ref
	keeps     bool
	size, cut int64
}

func (l *modelLog) live() int64 { return l.size - l.Obsolete }
func (l *modelLog) lost() int64 { return max(l.cut-l.Obsolete, 0) }
func (l *modelLog) left() int64 { return l.live() - l.lost() }

// timeAt returns when the byte before a position was written.
func (l *modelLog) timeAt(position int64) int64 {
	for _, g := range l.Segments {
		if position <= g.Size {
			return g.First + (g.Last-g.First)*position/g.Size
		}
		position -= g.Size
	}
	return math.MaxInt64
}

func (w *world) sum(f func(*modelLog) int64) (n int64) {
	for _, l := range w.logs {
		n += f(l)
	}
	return n
}

func when(condition bool, n int64) int64 {
	if condition {
		return n
	}
	return 0
}

// topicLeft returns what a log's topic keeps, without what compaction may remove.
func (w *world) topicLeft(of *modelLog) int64 {
	return w.sum(func(l *modelLog) int64 { return when(l.ref.Topic == of.ref.Topic && !l.Offline, l.left()-l.Dirty) })
}

// free returns what is certain or likely to be freed without a loss.
func (w *world) free() int64 {
	return w.sum(func(l *modelLog) int64 { return l.Obsolete + when(slices.Contains(w.plan.Compact, l.ref), l.Dirty) })
}

// excess returns by how much the store is too large, for its limit or for a volume with some headroom.
func (w *world) excess() int64 {
	excess := w.sum(func(l *modelLog) int64 { return l.size }) - limit
	if w.Volume.Total > 0 {
		return max(excess, limit/16-w.Volume.Free-w.sum(func(l *modelLog) int64 { return l.Reserved }))
	}
	return excess
}

func generateLog(r *rand.Rand, size int64, compacted bool) *modelLog {
	l := &modelLog{}
	now, segments := r.Int64N(100_000), []int64{1, 1, 3, 40}[r.IntN(4)]
	for range segments {
		g := sizelimit.Segment{Size: 1 + r.Int64N(2*size/segments+1), First: now, Last: now + r.Int64N(100_000/segments)}
		l.Segments = append(l.Segments, g)
		l.size += g.Size
		l.Active = g.Size
		now = g.Last + r.Int64N(1000)
	}
	l.Offline = r.IntN(50) == 0
	sometimes := func(most int64) int64 { return when(!l.Offline && r.IntN(5) == 0, r.Int64N(most+1)) }
	l.Reserved = sometimes(l.Active / 8)
	l.Obsolete = sometimes(l.size)
	l.Unstable = sometimes(l.live() / 4)
	l.Dirty = when(compacted && !l.Offline, r.Int64N(l.live()-l.Unstable+1))
	return l
}

func generate(seed uint64) *world {
	r := rand.New(rand.NewPCG(seed, 0))
	w := &world{}
	w.Limit = sizelimit.Bytes(limit)
	w.Trusted = r.IntN(2) == 0
	if r.IntN(2) == 0 {
		free := []int64{-8 * mib, r.Int64N(limit / 8), 20 * limit}[r.IntN(3)]
		w.Volume = sizelimit.Volume{Total: 100 * limit, Free: free, Scratch: free + 14*mib}
	}
	topics := []int{1, 2, 4, 8, 30}[r.IntN(5)]
	for i := range topics {
		kind := kinds[r.IntN([]int{2, 3, len(kinds)}[r.IntN(3)])]
		topic := sizelimit.Topic{Name: kind.name, Config: &kind.config, HoldsState: kind.name == "state"}
		size := []int64{200, mib, limit / 4, limit, limit, 2 * limit, 10 * limit}[r.IntN(7)] / int64(topics)
		partitions := []int{1, 2, 12}[r.IntN(3)]
		for k := range partitions {
			l := generateLog(r, size/int64(partitions), kind.config.Compact)
			l.ref = sizelimit.Ref{Topic: i, Partition: k}
			l.keeps = kind.keeps || l.Offline
			topic.Partitions = append(topic.Partitions, l.Partition)
			w.logs = append(w.logs, l)
		}
		w.Topics = append(w.Topics, topic)
	}
	w.plan = sizelimit.Decide(w.Store)
	for _, cut := range w.plan.Cuts {
		w.log(cut.Ref).cut = cut.Position
	}
	return w
}

func (w *world) log(ref sizelimit.Ref) *modelLog {
	return w.logs[slices.IndexFunc(w.logs, func(l *modelLog) bool { return l.ref == ref })]
}

// roomy reports whether every copy fits.
func (w *world) roomy() bool { return w.Volume.Total == 0 || w.Volume.Free > limit }

// rules check a plan, and report whether the store was a case for them.
var rules = map[string]func(*testing.T, *world) bool{
	"little more is deleted than is needed after what costs nothing": func(t *testing.T, w *world) bool {
		needed := w.excess() - w.free()
		require.LessOrEqual(t, w.sum((*modelLog).lost), when(needed > 0, needed+limit/16))
		return w.excess() > 0 && needed <= 0
	},
	"what costs nothing is freed before a record is lost": func(t *testing.T, w *world) bool {
		if w.sum((*modelLog).lost) == 0 || !w.roomy() {
			return false
		}
		require.LessOrEqual(t, w.sum(func(l *modelLog) int64 { return max(l.Obsolete-l.cut, 0) }), int64(limit/16))
		for _, l := range w.logs {
			require.Equal(t, l.Reserved > 0, slices.Contains(w.plan.Release, l.ref))
			if l.Dirty > max(limit/16, l.size/4) {
				require.Contains(t, w.plan.Compact, l.ref)
			}
		}
		return true
	},
	"small topics, those for ever, and the newest records stay": func(t *testing.T, w *world) bool {
		protected := w.sum(func(l *modelLog) int64 { return when(l.keeps, l.size) })
		small := int64(limit / 50 / len(w.Topics))
		if w.roomy() {
			small = max(small, min(limit/10, (limit-protected)/2/int64(len(w.Topics))))
		}
		for _, l := range w.logs {
			if l.lost() > 0 {
				require.False(t, l.keeps)
				require.GreaterOrEqual(t, w.topicLeft(l), small)
				require.GreaterOrEqual(t, l.left(), l.Unstable+4096)
			}
		}
		return w.sum((*modelLog).lost) > 0
	},
	"what was written first goes first": func(t *testing.T, w *world) (applies bool) {
		var newestLost int64
		for _, l := range w.logs {
			newestLost = max(newestLost, when(l.lost() > 0, l.timeAt(l.cut)))
		}
		for _, l := range w.logs {
			const step = limit / 16
			couldLoseMore := !l.keeps && w.topicLeft(l) > limit/10+step && l.left()-l.Unstable-l.Dirty > step+4*mib
			if couldLoseMore && newestLost > 0 && w.roomy() {
				require.LessOrEqual(t, newestLost, l.timeAt(l.size-l.left()+step)+1)
				applies = true
			}
		}
		return applies
	},
	"a plan is enough, or says that it is not": func(t *testing.T, w *world) bool {
		mirrors := slices.ContainsFunc(w.Topics, func(t sizelimit.Topic) bool { return t.Name == "mirror" })
		short := w.excess()-w.free()-w.sum((*modelLog).lost) > when(mirrors, limit/4)
		if short {
			require.NotEmpty(t, w.plan.Unmet.Remedy)
		}
		return short
	},
	"ordinary topics are brought within the limit": func(t *testing.T, w *world) bool {
		fixed := w.sum(func(l *modelLog) int64 { return l.Unstable + l.Dirty + when(l.keeps, l.size) })
		applies := w.roomy() && fixed < limit/8 && w.excess() > 0 && w.excess() < 2*limit
		if applies {
			require.Zero(t, w.plan.Unmet)
		}
		return applies
	},
	"another program's file leaves half of the limit": func(t *testing.T, w *world) bool {
		applies := !w.roomy() && w.sum((*modelLog).live) < limit/2
		if applies {
			require.Zero(t, w.sum((*modelLog).lost))
		}
		return applies
	},
	"a mistyped limit deletes nothing": func(t *testing.T, w *world) bool {
		applies := !w.Trusted && w.sum((*modelLog).live) > 9*limit
		if applies {
			require.Zero(t, w.sum((*modelLog).lost))
			require.False(t, w.plan.Trusted)
		}
		return applies
	},
	"each copy fits on the volume": func(t *testing.T, w *world) bool {
		free := w.Volume.Scratch + w.sum(func(l *modelLog) int64 { return l.Reserved })
		var copies, gains []int64
		for _, cut := range w.plan.Cuts {
			for _, g := range w.log(cut.Ref).Segments {
				if cut.Position >= g.Size {
					free += g.Size
				} else if cut.Position > 0 {
					copies, gains = append(copies, g.Size-cut.Position), append(gains, cut.Position)
				}
				cut.Position -= g.Size
			}
		}
		for i, size := range copies {
			require.True(t, w.roomy() || size <= free)
			free += gains[i]
		}
		return !w.roomy() && len(copies) > 0
	},
	"a replica ends its segments as its primary does": func(t *testing.T, w *world) bool {
		replica := w.Store
		replica.Topics = slices.Clone(w.Topics)
		for i, topic := range replica.Topics {
			replica.Topics[i].Config = new(*topic.Config)
			replica.Topics[i].Config.MirrorSource = "primary"
		}
		if w.excess() > limit {
			return false
		}
		plan := sizelimit.Decide(replica)
		require.Equal(t, w.plan.SegmentBytes, plan.SegmentBytes)
		require.Equal(t, w.plan.Roll, plan.Roll)
		require.Equal(t, w.plan.Compact, plan.Compact)
		return len(plan.Roll) > 0
	},
}

func TestRulesHoldForGeneratedStores(t *testing.T) {
	t.Parallel()
	worlds := make([]*world, 1000)
	for seed := range uint64(len(worlds)) {
		worlds[seed] = generate(seed)
	}
	for name, rule := range rules {
		t.Run(name, func(t *testing.T) {
			var seed, cases int
			defer func() { t.Logf("%d cases up to seed %d", cases, seed) }()
			for seed = range worlds {
				if rule(t, worlds[seed]) {
					cases++
				}
			}
			require.Greater(t, cases, 5)
		})
	}
}

func TestVolumeDoesNotWaitForSlowCompaction(t *testing.T) {
	t.Parallel()
	one := func(size, dirty int64) []sizelimit.Partition {
		return []sizelimit.Partition{{Segments: []sizelimit.Segment{{Size: size}}, Dirty: dirty}}
	}
	store := sizelimit.Store{Volume: sizelimit.Volume{Total: 2 * limit, Scratch: limit}, Topics: []sizelimit.Topic{
		{Name: "events", Config: &kinds[0].config, Partitions: one(limit*3/4, 0)},
		{Name: "table", Config: &topicconfig.Config{Compact: true}, Partitions: one(limit/2, limit/2)},
	}}
	store.Limit, _ = sizelimit.Parse("50%")
	require.Empty(t, sizelimit.Decide(store).Cuts)
	store.SlowCompaction = true
	require.EqualValues(t, limit/16, sizelimit.Decide(store).Cuts[0].Position)
	store.Volume.Free = limit / 2
	require.Empty(t, sizelimit.Decide(store).Cuts, "the limit itself can wait")
}

func TestFullVolumeWithOnlyLargeSegments(t *testing.T) {
	t.Parallel()
	decide := func(partitions int) sizelimit.Plan {
		one := sizelimit.Partition{Segments: []sizelimit.Segment{{Size: 1200 * mib / int64(partitions), Last: day}}}
		return sizelimit.Decide(sizelimit.Store{
			Limit: sizelimit.Bytes(limit), Volume: sizelimit.Volume{Total: 1250 * mib, Scratch: 14 * mib},
			Topics: []sizelimit.Topic{{Config: &kinds[0].config, Partitions: slices.Repeat([]sizelimit.Partition{one}, partitions)}},
		})
	}
	cuts := decide(12).Cuts
	require.Len(t, cuts, 1)
	require.EqualValues(t, 86*mib, cuts[0].Position, "one partition makes room for the others")

	plan := decide(1)
	require.Empty(t, plan.Cuts, "that would be far more than is needed")
	require.Equal(t, sizelimit.NoRoomToCut, plan.Unmet)
}

func TestTinySegmentsAreNotCopied(t *testing.T) {
	t.Parallel()
	one := sizelimit.Partition{Segments: []sizelimit.Segment{{Size: mib - 1, Last: day}, {Size: mib / 4, First: day, Last: 2 * day}}}
	plan := sizelimit.Decide(sizelimit.Store{
		Limit:  sizelimit.Bytes(limit),
		Topics: []sizelimit.Topic{{Config: &kinds[0].config, Partitions: slices.Repeat([]sizelimit.Partition{one}, 1000)}},
	})
	require.NotEmpty(t, plan.Cuts)
	for _, cut := range plan.Cuts {
		require.EqualValues(t, mib-1, cut.Position)
	}
}
