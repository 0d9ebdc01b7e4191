package embedded_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// XFS reserves such space by itself.
func TestSizeLimitReleasesSpaceBeyondASegmentsEnd(t *testing.T) {
	t.Parallel()
	b := &box{TB: t, cfg: withoutSync()}
	b.cfg.Dir = t.TempDir()
	b.open()
	defer b.close()
	p := newTopic(b, "t", "segment.ms", "1")
	b.fill(4, p)
	file, err := os.OpenFile(filepath.Join(b.cfg.Dir, "topics", p.Topic.String(), b.store.SegmentFiles(p)[0]), os.O_RDWR, 0)
	require.NoError(t, err)
	defer file.Close()
	const reserved = 4 << 20
	if err := unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, reserved); err != nil {
		t.Skip("the file system reserves no space: ", err)
	}
	b.store.ApplyLimit(limitBytes)
	var stat unix.Stat_t
	require.NoError(t, unix.Fstat(int(file.Fd()), &stat))
	require.Less(t, stat.Blocks*512, int64(reserved/4))
	records, _ := consume(b, p)
	require.Len(t, records, 4)
}
