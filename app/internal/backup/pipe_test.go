package backup

import (
	"crypto/rand"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

const (
	mib      = 1 << 20
	aSegment = "topics/0b2a5c1e-7d3f-4a68-9c10-5e8f6a7b4d21/0-00000000000000000000.log"
)

// fakeVolume has a reserve of 1000 MiB.
type fakeVolume struct {
	free     int64
	freeing  int64 // becomes free after the next listing
	sizes    map[string]int64
	listings int
}

func (v *fakeVolume) space() (free, total int64) { return v.free, 8000 * mib }

func (v *fakeVolume) files() map[string]int64 {
	v.listings++
	v.free, v.freeing = v.free+v.freeing, 0
	return maps.Clone(v.sizes)
}

func TestPipeGuard(t *testing.T) {
	for name, test := range map[string]struct {
		before, after, freeing, grown int64 // in MiB
		copied, deleted, givesUp      bool
	}{
		"the archive leaves the reserve":     {before: 4000, after: 1000},
		"it takes the reserve":               {before: 4000, after: 999, givesUp: true},
		"others take less than a quarter":    {before: 800, after: 601},
		"they take a quarter":                {before: 800, after: 600, givesUp: true},
		"the volume is full":                 {},
		"the store grows":                    {before: 800, after: 100, grown: 700},
		"the backup holds a deleted segment": {before: 800, after: 800, deleted: true},
		"a deleted segment is being freed":   {before: 800, after: 800, freeing: 500, copied: true, deleted: true},
		"the archive has taken its space":    {before: 800, after: 800, copied: true, deleted: true, givesUp: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			v := &fakeVolume{free: test.before * mib, sizes: map[string]int64{aSegment: 500 * mib}}
			g := newPipeGuard(v)
			require.NoError(t, g.check(t.Context(), 0))
			v.free, v.freeing = test.after*mib, test.freeing*mib
			v.sizes["meta/new"] = test.grown * mib
			if test.copied {
				g.copied(aSegment)
			}
			if test.deleted {
				delete(v.sizes, aSegment)
			}
			require.Equal(t, test.givesUp, g.check(t.Context(), 500*mib) != nil, name)
		})
	}
}

func TestPipeGuardRarelyListsTheStore(t *testing.T) {
	v := &fakeVolume{free: 800 * mib}
	g := newPipeGuard(v)
	for written := int64(0); written < 1000*mib; written += stepSize {
		require.NoError(t, g.check(t.Context(), written))
	}
	require.Equal(t, 6, v.listings)
}

func TestStoreDirCountsOnlyTheStoresFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	content := make([]byte, 64<<10)
	_, _ = rand.Read(content)
	for _, name := range []string{aSegment, "meta/000001.log", "backup.partial"} {
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		require.NoError(t, os.WriteFile(name, content, 0o600))
	}
	files := storeDir(".").files()
	require.Len(t, files, 2)
	require.Positive(t, files[aSegment])
}
