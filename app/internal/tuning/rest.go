package tuning

import (
	"runtime"
	"runtime/metrics"
	"time"

	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// idleCheckInterval is the time between checks for garbage that is left after a load peak.
	idleCheckInterval = 10 * time.Second
	// A forced collection is worthwhile only if it can free minGarbage bytes, which is Go's own
	// minimum heap goal, and at least 1/minGarbageDivisor of the live heap that it has to scan.
	minGarbage, minGarbageDivisor = 4 << 20, 4
	// No collection is forced if a regular one is due within lookaheadChecks intervals (one minute).
	lookaheadChecks = 6
)

// collectWhenIdle collects the garbage that a load peak has left. If little is allocated after the
// peak, the next regular collection comes much later, and the process keeps the memory until then.
func collectWhenIdle() (stop func()) {
	before := heapNow()
	return tasks.Repeat(idleCheckInterval, func() {
		now := heapNow()
		if now.worthCollecting(before) {
			runtime.GC()
			now = heapNow()
		}
		before = now
	})
}

// heap is a snapshot of heap statistics, in bytes.
type heap struct {
	allocated uint64 // total since the process started
	objects   uint64 // current size, including garbage
	live      uint64 // live at the last collection
	goal      uint64 // size that triggers the next collection
	files     uint64 // current size of the memory backend's files
}

// worthCollecting reports whether to force a collection. That is so if there is much garbage and, at the allocation
// rate since the previous snapshot, no regular collection is due soon. It is also so if the memory backend has
// deleted enough files: the last collection counted them as live, so the heap statistics do not show them as
// garbage.
func (h heap) worthCollecting(before heap) bool {
	if before.files >= h.files+minGarbage {
		return true
	}
	scanned := h.live - min(h.files, h.live)
	if h.objects < h.live+max(minGarbage, scanned/minGarbageDivisor) {
		return false
	}
	return h.objects+lookaheadChecks*(h.allocated-before.allocated) < h.goal
}

func heapNow() heap {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/goal:bytes"},
	}
	metrics.Read(samples)
	h := heap{files: fileBytes()}
	for i, to := range []*uint64{&h.allocated, &h.objects, &h.live, &h.goal} {
		if v := samples[i].Value; v.Kind() == metrics.KindUint64 {
			*to = v.Uint64()
		}
	}
	return h
}
