package rewrite

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzParseName(f *testing.F) {
	name := Name{Partition: 3, Serial: 7, Cut: 1200, Nonce: 0xbeef}
	require.Equal(f, "3-7-1200-beef", name.String())
	parsed, ok := ParseName(name.String())
	require.True(f, ok)
	require.Equal(f, name, parsed)
	for _, other := range []string{"", "3-7-1200", "3-7-1200-beef-copy", "03-7-1200-beef", "3-0-1200-beef", "3-7--1-beef"} {
		_, ok := ParseName(other)
		require.False(f, ok, other)
		f.Add(other)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if name, ok := ParseName(s); ok {
			require.Equal(t, s, name.String())
		}
	})
}

func TestReplaces(t *testing.T) {
	t.Parallel()
	b := Base{Name: Name{Serial: 5, Cut: 100}, Cut: 100}
	const start, end = 10, 200
	for name, want := range map[Name]bool{
		b.Name:                          false,
		{Serial: 4, Cut: 80}:            true,
		{Serial: 5, Cut: 100, Nonce: 1}: true,
		{Serial: 6, Cut: 100}:           false, // its commit may have an unknown outcome
		{Serial: 4, Cut: 150}:           false, // a pending deletion may still need it
		{Serial: 6, Cut: 201}:           true,
	} {
		require.Equal(t, want, b.Replaces(name, start, end), name)
	}
	require.False(t, b.Dropped().Replaces(b.Name, start, end), "a base that was given up as missing may return")
	require.True(t, b.Dropped().Replaces(b.Name, 100, end))
}

func TestLimited(t *testing.T) {
	t.Parallel()
	b := Base{Name: Name{Serial: 5, Cut: 100}, Start: 10, Cut: 100, Erased: 90}
	require.Equal(t, b, b.Limited(100))
	require.Equal(t, Base{Name: b.Name, Start: 10, Cut: 50, Erased: 50}, b.Limited(50))
	require.Equal(t, Base{Name: b.Name}, b.Limited(10))
}
