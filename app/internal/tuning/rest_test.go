package tuning

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// A collection is forced if there is much garbage and no regular collection is due soon.
func TestWorthwhile(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	for name, c := range map[string]struct {
		heap      heap
		allocated uint64 // meanwhile
		want      bool
	}{
		"a peak is over":                  {heap{objects: 300 * mib, live: 20 * mib, goal: 448 * mib}, 0, true},
		"little is left":                  {heap{objects: 15 * mib, live: 12 * mib, goal: 448 * mib}, 0, false},
		"just enough":                     {heap{objects: 16 * mib, live: 12 * mib, goal: 448 * mib}, 0, true},
		"little of much":                  {heap{objects: 249 * mib, live: 200 * mib, goal: 448 * mib}, 0, false},
		"just enough of much":             {heap{objects: 250 * mib, live: 200 * mib, goal: 448 * mib}, 0, true},
		"all of it is in use":             {heap{objects: 300 * mib, live: 300 * mib, goal: 600 * mib}, 0, false},
		"a collection comes in a minute":  {heap{objects: 300 * mib, live: 20 * mib, goal: 448 * mib}, 25 * mib, false},
		"a collection comes in two":       {heap{objects: 300 * mib, live: 20 * mib, goal: 448 * mib}, 12 * mib, true},
		"there is more than was to be":    {heap{objects: 500 * mib, live: 20 * mib, goal: 448 * mib}, 0, false},
		"files do not count":              {heap{objects: 910 * mib, live: 900 * mib, goal: 990 * mib, files: 880 * mib}, 0, true},
		"the runtime tells nothing of it": {heap{}, 0, false},
	} {
		before := heap{allocated: 1000 * mib}
		c.heap.allocated = before.allocated + c.allocated
		require.Equal(t, c.want, c.heap.worthCollecting(before), name)
	}
}

func TestDeletedFilesAreCollected(t *testing.T) {
	t.Parallel()
	before := heap{objects: 900 * mib, live: 900 * mib, goal: 990 * mib, files: 880 * mib}
	now := before
	now.files -= minGarbage - 1
	require.False(t, now.worthCollecting(before))
	now.files--
	require.True(t, now.worthCollecting(before))
}

// The runtime metrics are read into the right fields.
func TestHeapNow(t *testing.T) {
	before := heapNow()
	garbage := make([][]byte, 64)
	for i := range garbage {
		garbage[i] = make([]byte, 1<<20)
	}
	now := heapNow()
	require.GreaterOrEqual(t, now.allocated-before.allocated, uint64(64<<20))
	runtime.GC()
	require.GreaterOrEqual(t, heapNow().live, uint64(64<<20))
	require.GreaterOrEqual(t, heapNow().goal, heapNow().live)
	require.GreaterOrEqual(t, heapNow().objects, uint64(64<<20))
	runtime.KeepAlive(garbage)
	garbage = nil
	runtime.GC() // other tests also measure the heap
}
