package browse_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/core/record"
)

// A search finds every match once, even if each page runs out of time at once.
func TestSearchFindsEveryMatchOnce(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		tp := &topic{logs: []*log{{}, {}}}
		want := [][]int64{{}, {}}
		for range r.IntN(40) {
			i, value := r.IntN(2), "a long value without it"
			if r.IntN(3) == 0 {
				value = "a long value with a NEEDLE"
				want[i] = append(want[i], tp.logs[i].End, tp.logs[i].End+1, tp.logs[i].End+3)
			}
			tp.logs[i].add(t, record.None, []byte(value), 5, 0, 1, 3)
		}
		q := tp.query(seed%2 == 0, 1+r.IntN(5))
		q.Search = browse.Search{Text: "Needle", Scope: browse.InValues}
		if seed%4 < 2 {
			q.Until = time.Unix(1, 0)
		}
		var found []browse.Entry
		for moved := true; moved; {
			page, err := browse.Read(t.Context(), tp, q)
			require.NoError(t, err)
			found, moved = append(found, page.Entries...), false
			for i, next := range page.Next {
				moved, q.Partitions[i].Position = moved || next != q.Partitions[i].Position, next
			}
		}
		if q.Backward {
			slices.Reverse(found)
		}
		require.Equal(t, want, [][]int64{offsets(found, 0), offsets(found, 1)}, "seed %d", seed)
	}
}

// One long partition does not use up the page before the others have been looked at.
func TestSearchIsBoundedAndCoversAllPartitions(t *testing.T) {
	t.Parallel()
	tp := &topic{logs: []*log{{}, {}}}
	for range 50 {
		tp.logs[0].add(t, record.Snappy, make([]byte, 1<<20), 1, 0)
	}
	tp.logs[1].add(t, record.None, []byte("other"), 1, 0)
	tp.logs[1].add(t, record.None, []byte("needle"), 1, 0)
	q := tp.query(false, 25)
	q.Search = browse.Search{Text: "needle", Scope: browse.Anywhere}
	page, err := browse.Read(t.Context(), tp, q)
	require.NoError(t, err)
	require.True(t, page.Limited)
	require.Less(t, page.Next[0], int64(40))
	require.Equal(t, []int64{1}, offsets(page.Entries, 1))
}

func TestSearchSeesThroughJSONEscapes(t *testing.T) {
	t.Parallel()
	tp := &topic{logs: []*log{{}}}
	for _, value := range []string{`{"a":"K\u00F6ln \ud83d\ude00"}`, `{"a":"say \"hi\" to a\/b"}`, `{"a":"{\"b\":\"K\\u00f6ln\"}"}`, `C:\users\ud83d\`} {
		tp.logs[0].add(t, record.None, []byte(value), 1, 0)
	}
	for text, want := range map[string][]int64{"KÖLN": {0, 2}, "😀": {0}, `"hi" to a/b`: {1}, `\u00f6`: {0, 2}, `c:\users`: {3}, "koln": {}} {
		q := tp.query(false, 25)
		q.Search = browse.Search{Text: text, Scope: browse.Anywhere}
		page, err := browse.Read(t.Context(), tp, q)
		require.NoError(t, err)
		require.Equal(t, want, offsets(page.Entries, 0), text)
	}
}
