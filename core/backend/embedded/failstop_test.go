package embedded

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// A power failure must not keep a marker and lose the manifest that it names.
func TestManifestIsNamedBeforeItsMarker(t *testing.T) {
	mem := vfs.NewCrashableMem()
	fs := newFailStopFS(mem, func(err error) { t.Error(err) }, nil)
	for _, name := range []string{"/MANIFEST-000002", "/marker.manifest.000002.MANIFEST-000002"} {
		f, err := fs.Create(name, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	require.True(t, exists(mem.CrashClone(vfs.CrashCloneCfg{}), "/MANIFEST-000002"))
}
