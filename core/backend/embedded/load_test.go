package embedded_test

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/internal/test/simdisk"
)

// unknownPartition is the part of a key that names a topic and a partition. keys.go has the kinds of keys.
var unknownPartition = strings.Repeat("?", 16+4)

func TestMalformedMetadataRefusesToStart(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]string{
		"the last process":          "m",
		"the leader epoch":          "p",
		"a topic":                   "t" + unknownPartition[:16],
		"a long key of a state":     "s" + unknownPartition + "1234",
		"a long key of an old file": "d" + unknownPartition + "12345678" + "1",
	} {
		onVolume(t, name, false, func(t *testing.T, v *volumeBox) {
			require.NoError(t, v.store.SetMetadata(key, "\x01\xff"))
			v.halt()
			before := contents(t, v.fs, "/data")
			require.ErrorContains(t, v.tryAndClose(), "cannot be read")
			if key == "m" { // this is found before Pebble replaces its log
				require.Equal(t, before, contents(t, v.fs, "/data"))
			}
		})
	}
}

func TestNewerMetadataRefusesToStart(t *testing.T) {
	t.Parallel()
	for name, upgrade := range map[string]func(*volumeBox){
		"the store's format": func(v *volumeBox) { require.NoError(v, v.store.SetMetadata("f", "99")) },
		"Pebble's format":    func(v *volumeBox) { v.createFile("/data/meta/marker.format-version.000099.099") },
	} {
		onVolume(t, name, false, func(t *testing.T, v *volumeBox) {
			upgrade(v)
			v.halt()
			require.ErrorIs(t, v.tryAndClose(), format.ErrNewer)
		})
	}
}

func TestStartIgnoresWhatBelongsToNoPartition(t *testing.T) {
	t.Parallel()
	onVolume(t, "a key, a file and a deleted topic", false, func(t *testing.T, v *volumeBox) {
		p, deleted := newTopic(v.box, "t"), newTopic(v.box, "deleted")
		put(v.box, p, recordtest.Values("x"))
		put(v.box, deleted, recordtest.Values("x"))
		v.fail(always, errorfs.OpRemoveAll, "topics", syscall.EIO)
		require.NoError(t, v.store.DeleteTopic(t.Context(), deleted.Topic))
		require.NoError(t, v.store.SetMetadata("b"+unknownPartition, "\x01"))
		v.createFile(strings.Replace(segmentPath(v.box, p, "0"), "/0-", "/7-", 1))
		v.reopen()
		requireLog(v.box, p, 1)
		require.Equal(t, 1, v.logLines("segment file that belongs to no partition"))
		require.Zero(t, v.logLines("directory that belongs to no topic"))
	})
}

// Without a listing, a partition would seem to have lost its files.
func TestStartIgnoresNoFailedListing(t *testing.T) {
	t.Parallel()
	onVolume(t, "each in turn", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, recordtest.Values("x"))
		v.halt()
		for failing := int32(1); ; failing++ {
			var count atomic.Int32
			var path string
			v.inject(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpList && count.Add(1) == failing {
					path = op.Path
					return syscall.EIO
				}
				return nil
			})
			err := v.tryAndClose()
			if path == "" {
				require.NoError(t, err)
				break
			}
			if err != nil || strings.Contains(path, "topics") { // Pebble can do without some listings
				require.ErrorIs(t, err, syscall.EIO, path)
			}
		}
		v.mend()
		v.start()
		requireLog(v.box, p, 1)
	})
}

func TestStartFailsIfADirectoryCannotBeSynced(t *testing.T) {
	t.Parallel()
	failSync := func(v *volumeBox, dir string) {
		v.inject(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSync && op.Path == dir {
				return syscall.EIO
			}
			return nil
		})
	}
	for name, sync := range map[string]bool{"topics, with storage.sync": true, "topics, without": false} {
		onVolume(t, name, sync, func(t *testing.T, v *volumeBox) {
			v.halt()
			failSync(v, "/data/topics")
			if err := v.tryAndClose(); sync {
				require.ErrorContains(t, err, "cannot be used")
			} else {
				require.NoError(t, err)
			}
		})
	}
	onVolume(t, "the parent of a new store", false, func(t *testing.T, v *volumeBox) {
		v.disk = simdisk.New(1)
		v.halt()
		failSync(v, "/")
		for range 2 {
			require.ErrorIs(t, v.tryAndClose(), syscall.EIO)
		}
	})
}

func TestParentOfANewStoreMayHaveNoSync(t *testing.T) {
	t.Parallel()
	for _, errno := range []syscall.Errno{syscall.EINVAL, syscall.EROFS, syscall.ENOTSUP} {
		onVolume(t, errno.Error(), false, func(t *testing.T, v *volumeBox) {
			v.disk = simdisk.New(1)
			v.halt()
			v.inject(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileSync && op.Path == "/" {
					return errno
				}
				return nil
			})
			require.NoError(t, v.tryAndClose())
		})
	}
}

func TestSyncThatFailsDuringRecoveryIsRemembered(t *testing.T) {
	t.Parallel()
	onVolume(t, "flush.messages", false, func(t *testing.T, v *volumeBox) {
		put(v.box, newTopic(v.box, "t", "flush.messages", "1"), recordtest.Values("x"))
		v.crash()
		v.fail(1, errorfs.OpFileWriteAt, "topics", syscall.EIO) // recovery writes the record back
		v.start()
		require.ErrorIs(t, v.health(), syscall.EIO)
		require.True(t, v.has("/data/SYNC_FAILED"))
	})
}
