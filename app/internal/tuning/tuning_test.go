package tuning

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/util/memdisk"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const mib = 1 << 20

func TestPercent(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		used, limit uint64
		want        int
	}{
		{0, 640 * mib, 400},
		{3 * mib, 640 * mib, 400},
		{128 * mib, 640 * mib, 400},
		{160 * mib, 640 * mib, 300},
		{320 * mib, 640 * mib, 100},
		{500 * mib, 640 * mib, 100},
		{640 * mib, 640 * mib, 100},
		{9000 * mib, 640 * mib, 100},
		{3 * mib, 0, 100},
	} {
		require.Equal(t, c.want, percentFor(c.used, c.limit), "%d of %d", c.used, c.limit)
	}
}

func TestPercentBesideFiles(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		files, used uint64
		want        int
	}{
		{0, 500 * mib, 100},
		{mib, 0, 400},
		{mib, 3 * mib, 400},
		{950 * mib, 1000 * mib, 20},
		{500 * mib, 1000 * mib, 50},
		{900 * mib, 800 * mib, 8},
		{90_000 * mib, 90_010 * mib, 1},
	} {
		require.Equal(t, c.want, percentBeside(c.files, c.used, 640*mib), "%d of %d", c.files, c.used)
	}
}

func TestFilesInMemoryLowerGOGC(t *testing.T) {
	t.Setenv("GOGC", "")
	defer Start(640 * mib)()
	disk := memdisk.New(100 * mib)
	f, err := disk.Create("f", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte{1}, 90*mib-1)
	require.NoError(t, err)
	require.EqualValues(t, 90*mib, heapNow().files)
	require.Eventually(t, func() bool {
		runtime.GC()
		return gcPercent() < minPercent
	}, time.Minute, time.Millisecond)
	require.NoError(t, f.Close())
	require.NoError(t, disk.Remove("f"))
	runtime.GC() // other tests also measure the heap
}

func gcPercent() int {
	p := debug.SetGCPercent(100)
	debug.SetGCPercent(p)
	return p
}

// GOGC follows the live heap, and is restored at the end.
func TestStart(t *testing.T) {
	t.Setenv("GOGC", "")
	percent := gcPercent()
	stop := Start(100 * mib)
	require.Equal(t, maxPercent, gcPercent())
	kept := make([]byte, 90*mib)
	becomes := func(want int) {
		t.Helper()
		require.Eventually(t, func() bool {
			runtime.GC()
			return gcPercent() == want
		}, time.Minute, time.Millisecond)
	}
	becomes(minPercent)
	runtime.KeepAlive(kept)
	kept = nil
	becomes(maxPercent)
	stop()
	require.Equal(t, percent, gcPercent())
	runtime.GC()
	runtime.GC()
	require.Equal(t, percent, gcPercent(), "nobody changes it any more")
}

// GOGC is also set when the limit calls for exactly Go's default.
func TestStartWithoutRoom(t *testing.T) {
	t.Setenv("GOGC", "")
	percent := gcPercent()
	stop := Start(0)
	require.Equal(t, minPercent, gcPercent())
	stop()
	require.Equal(t, percent, gcPercent())
}

func TestTheUserDecides(t *testing.T) {
	t.Setenv("GOGC", "100")
	percent := gcPercent()
	stop := Start(1 << 30)
	require.Equal(t, percent, gcPercent())
	stop()
	require.Equal(t, percent, gcPercent())
}
