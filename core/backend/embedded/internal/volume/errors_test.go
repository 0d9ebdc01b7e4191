package volume

import (
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/storage/format"
)

func TestAdviceForUnreadableMetadataDependsOnTheCause(t *testing.T) {
	dir := New(vfs.NewMem(), "/data", zap.NewNop(), time.Now())
	for cause, want := range map[error]string{
		ErrNoStore:      "^" + ErrNoStore.Error() + "$",
		syscall.EROFS:   "cannot be used: .*: mount the file system for writing",
		syscall.ENOSPC:  "cannot be used: .*: free some space on the disk; .*inodes with df -i$",
		format.ErrNewer: "^storage.dir /data: written by a newer version; nothing has been changed$",
		syscall.EIO:     "cannot be read: .* run kafka-gateway storage repair",
	} {
		require.Regexp(t, want, dir.Unreadable(cause).Error())
	}
}
