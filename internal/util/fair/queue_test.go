package fair

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

const (
	testAllowance = 1 << 20
	largestClass  = 21
)

var sizes = rapid.Custom(func(t *rapid.T) int64 {
	least := int64(1) << rapid.IntRange(12, largestClass-1).Draw(t, "power")
	return rapid.Int64Range(least, 2*least-1).Draw(t, "size")
})

// serveOne returns the waiter that the queue serves next.
func serveOne(q *queue) *waiter {
	next := q.next(q.oldest())
	room := 1
	q.serve(func(int64) bool {
		room--
		return room == 0
	})
	<-next.granted
	return next
}

// Each caller asks again as soon as it has been served.
func TestOvertakingIsBoundedForAnyNumberOfCallers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q := queue{allowance: testAllowance}
		for _, size := range rapid.SliceOfN(sizes, 1, 5).Draw(t, "crowds") {
			for range rapid.IntRange(1, 1000).Draw(t, "callers") {
				q.add(q.place(size), size)
			}
		}
		for range rapid.IntRange(0, 2000).Draw(t, "earlier turns") {
			size := serveOne(&q).size
			q.add(q.place(size), size)
		}

		size := sizes.Draw(t, "part")
		parts := rapid.IntRange(1, 10).Draw(t, "parts")
		place := q.place(size * int64(parts))
		var overtaken [classes]int64
		for range parts {
			watched := q.add(place, size)
			for w := serveOne(&q); w != watched; w = serveOne(&q) {
				if w.arrival > place.arrival {
					require.Less(t, overtaken[w.class], int64(testAllowance))
					overtaken[w.class] += w.size
				}
				q.add(q.place(w.size), w.size)
			}
		}
	})
}

func TestSmallRequestsPassAnyCrowdOfLargerOnes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q := queue{allowance: testAllowance}
		crowds := rapid.SliceOfN(sizes, 1, 5).Draw(t, "crowds")
		small := rapid.Int64Range(1, slices.Min(crowds)/2).Draw(t, "small")
		for passed := int64(0); passed < min(testAllowance, 20*small); passed += small {
			size := rapid.SampledFrom(crowds).Draw(t, "burst")
			for range rapid.IntRange(1, 200).Draw(t, "new callers") {
				q.add(q.place(size), size)
			}
			for range rapid.IntRange(0, 200).Draw(t, "turns") {
				size := serveOne(&q).size
				q.add(q.place(size), size)
			}
			if rapid.Bool().Draw(t, "there is room") {
				require.True(t, q.serveAtOnce(small, func(int64) bool { return true }))
			} else {
				require.Same(t, q.add(q.place(small), small), serveOne(&q))
			}
		}
	})
}
