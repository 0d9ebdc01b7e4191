package embedded_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend"
)

// Groups are listed in name order from any starting point, whatever their
// lengths and even if some are prefixes of others.
func TestGroupsInOrder(t *testing.T) {
	t.Parallel()
	name := rapid.OneOf(rapid.StringOfN(rapid.SampledFrom([]rune("ab\x00")), 0, 4, -1), rapid.StringN(0, 30, -1),
		rapid.Map(rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 0xfe, 0xff}), 0, 3), func(b []byte) string { return string(b) }))
	rapid.Check(t, func(rt *rapid.T) {
		b := newBox(t, nil, withoutSync())
		defer b.close()
		p := newTopic(b, "t")
		var want []string
		for _, g := range rapid.SliceOf(name).Draw(rt, "committed") {
			require.NoError(rt, b.store.CommitOffsets(t.Context(), g, []backend.Commit{{Partition: p}}))
			want = append(want, g)
		}
		for _, g := range rapid.SliceOf(name).Draw(rt, "saved") {
			require.NoError(rt, b.store.SaveGroup(t.Context(), g, []byte(g)))
			want = append(want, g)
		}
		slices.Sort(want)
		want = slices.Compact(want)
		from := name.Draw(rt, "from")
		i, _ := slices.BinarySearch(want, from)
		got, err := b.store.GroupsFrom(from)
		require.NoError(rt, err)
		require.Equal(rt, len(want[i:]), len(got))
		for k, g := range want[i:] {
			require.Equal(rt, g, got[k])
		}
	})
}

// Large states are read in several pages.
func TestGroupsInPages(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	for i := range 12 {
		require.NoError(t, b.store.SaveGroup(t.Context(), fmt.Sprintf("g%02d", i), make([]byte, 300_000)))
	}
	page, err := b.store.GroupsFrom("g03")
	require.NoError(t, err)
	require.Equal(t, []string{"g03", "g04", "g05", "g06"}, page)
	all := 0
	require.NoError(t, b.store.EachGroup(t.Context(), func(group string, state []byte) error {
		require.Equal(t, fmt.Sprintf("g%02d", all), group)
		require.Len(t, state, 300_000)
		all++
		return nil
	}))
	require.Equal(t, 12, all)
}

// Iterating over the groups does not block Close, and then fails with an error.
func TestGroupsWhileTheStoreCloses(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	s := b.store
	require.NoError(t, s.SaveGroup(t.Context(), "g", []byte("x")))
	err := s.EachGroup(t.Context(), func(string, []byte) error {
		b.close()
		return nil
	})
	require.ErrorIs(t, err, backend.ErrUnavailable)
	require.ErrorIs(t, s.SaveGroup(t.Context(), "g", nil), backend.ErrUnavailable)
}

func TestLogDir(t *testing.T) {
	t.Parallel()
	dir, err := newBox(t, nil, withoutSync()).store.LogDir(t.Context())
	require.NoError(t, err)
	require.Equal(t, backend.LogDir{Path: "memory", Total: -1, Usable: -1}, dir)

	cfg := withoutSync()
	cfg.Dir = t.TempDir()
	dir, err = newBox(t, vfs.Default, cfg).store.LogDir(t.Context())
	require.NoError(t, err)
	require.True(t, filepath.IsAbs(dir.Path))
	require.Equal(t, cfg.Dir, dir.Path)
	require.Positive(t, dir.Usable)
	require.GreaterOrEqual(t, dir.Total, dir.Usable)
}
