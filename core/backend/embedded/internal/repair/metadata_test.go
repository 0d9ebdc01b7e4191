package repair

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/disktest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/test/simdisk"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// keys are the contents of a metadata store.
type keys = map[string][]byte

// damaged is a closed store whose metadata has lost its manifest, so that it must be rebuilt.
type damaged struct {
	*testing.T
	Metadata
	disk *disktest.Disk
}

func newDamaged(t *testing.T, stored keys, files ...string) damaged {
	disk := disktest.New()
	d := damaged{T: t, disk: disk, Metadata: metadataOn(volume.NewFS(disk))}
	require.NoError(t, disk.MkdirAll("/data/topics", volume.DirMode))
	db, err := d.Open()
	require.NoError(t, err)
	for key, value := range stored {
		require.NoError(t, db.Set([]byte(key), value, kv.Buffered))
	}
	require.NoError(t, db.Close())
	names, err := disk.List("/data/meta")
	require.NoError(t, err)
	for _, name := range names {
		if strings.HasPrefix(name, "MANIFEST") {
			require.NoError(t, disk.Remove("/data/meta/"+name))
		}
	}
	for _, name := range files {
		name = "/data/topics/" + name
		require.NoError(t, disk.MkdirAll(disk.PathDir(name), volume.DirMode))
		require.NoError(t, d.Dir.FS.WriteFile(name, nil))
	}
	return d
}

func metadataOn(files *volume.FS) Metadata {
	dir := volume.New(files.FS, "/data", zap.NewNop(), time.Unix(0, 0))
	dir.CollectProblems()
	return Metadata{kv.Opener{Dir: dir, BootID: func() string { return "boot" }, Access: kv.WriteUnsynced}}
}

// rebuilt returns what the repaired metadata would contain.
func (d damaged) rebuilt() keys {
	repaired, err := d.Plan()
	require.NoError(d, err)
	values, err := kv.Salvage(repaired, "/data/meta")
	require.NoError(d, err)
	return values
}

func (d damaged) actions() (all []string) {
	for _, p := range d.Dir.Problems() {
		all = append(all, p.Action)
	}
	return all
}

func topicID(n byte) uuid.UUID { return uuid.UUID{15: n} }

func topicKey(n byte) string { return string(schema.TopicKey(schema.KeyTopic, topicID(n))) }

func topicValue(name string, partitions int) []byte {
	return fmt.Appendf(nil, `{"name":%q,"partitions":%d}`, name, partitions)
}

func partitionKey(kind byte, index int32) string {
	return string(schema.Partition{Partition: backend.Partition{Topic: topicID(1), Index: index}}.Key(kind))
}

func segmentFile(topic byte, index int) string {
	return fmt.Sprintf("%s/%d-%020d.log", topicID(topic), index, 0)
}

func TestRebuildKeepsOnlyWhatTheFilesCannotTell(t *testing.T) {
	stored := keys{"c": []byte("cluster"), "ugroup": []byte("state")}
	for _, kind := range []byte("sgldikryzaw") {
		stored[partitionKey(kind, 0)] = []byte("outdated")
	}
	d := newDamaged(t, stored)
	require.Equal(t, keys{
		"c": []byte("cluster"), "ugroup": []byte("state"),
		"f": []byte("4"),
		"m": schema.Process{Boot: "boot", Witnesses: true}.Encode(),
	}, d.rebuilt())
	require.Equal(t, []string{
		"rebuild it from the entries that are intact; topics, offsets, ACLs and users may lose changes; keep the original in quarantine",
	}, d.actions())
}

func TestRebuildWritesTheLatestLayout(t *testing.T) {
	require.Equal(t, "4", string(newDamaged(t, keys{"f": []byte("1")}).rebuilt()["f"]))
}

func TestRebuildBringsNoDeletedRecordBack(t *testing.T) {
	checkpoint := schema.Checkpoint{Start: 5}.Encode()
	got := newDamaged(t, keys{
		partitionKey('s', 0): checkpoint,
		partitionKey('s', 1): checkpoint, partitionKey('b', 1): schema.EncodeStart(4),
		partitionKey('s', 2): checkpoint, partitionKey('b', 2): schema.EncodeStart(6),
	}).rebuilt()
	for index, want := range []int64{5, 5, 6} {
		require.Equal(t, schema.EncodeStart(want), got[partitionKey('b', int32(index))], "partition %d", index)
	}
}

func TestRebuildGivesEverySegmentFileAPartition(t *testing.T) {
	const (
		grown = iota + 1
		intact
		lost
		deleted
	)
	d := newDamaged(t, keys{
		topicKey(grown):  topicValue("grown", 1),
		topicKey(intact): topicValue("intact", 5),
		string(schema.TopicKey(schema.KeyDeletedTopic, topicID(deleted))): {},
	},
		segmentFile(grown, 2), segmentFile(grown, topics.PartitionsMax), segmentFile(grown, 9)+".torn",
		segmentFile(intact, 0), segmentFile(lost, 1), segmentFile(deleted, 0), "lost+found/file",
	)
	got := d.rebuilt()
	require.Equal(t, topicValue("grown", 3), got[topicKey(grown)])
	require.Equal(t, topicValue("intact", 5), got[topicKey(intact)])
	require.JSONEq(t, `{"name": "recovered-`+topicID(lost).String()+`", "partitions": 2, "configs": {"retention.ms": "-1", "retention.bytes": "-1"}}`,
		string(got[topicKey(lost)]))
	require.NotContains(t, got, topicKey(deleted))
	require.NotContains(t, got, topicKey(0), "a directory that no topic ID names")
	require.Contains(t, d.actions(), "serve its records as topic recovered-"+topicID(lost).String())
}

func TestRebuildGivesEachTopicItsOwnName(t *testing.T) {
	noTopics := keys{
		"u" + topicKey(5)[1:]: topicValue("orders", 1),
		topicKey(6) + "x":     topicValue("orders", 1),
		topicKey(7):           []byte("{"),
		topicKey(8):           []byte("{"),
	}
	stored := keys{
		topicKey(1): topicValue("orders", 1), topicKey(2): topicValue("orders", 1),
		topicKey(3): topicValue("empty", 1), topicKey(4): topicValue("empty", 1),
	}
	for key, value := range noTopics {
		stored[key] = value
	}
	d := newDamaged(t, stored, segmentFile(2, 0))
	got := d.rebuilt()
	for n, name := range map[byte]string{1: recoveredName(topicID(1)), 2: "orders", 3: "empty", 4: recoveredName(topicID(4))} {
		require.Equal(t, topicValue(name, 1), got[topicKey(n)])
	}
	for key, value := range noTopics {
		require.Equal(t, value, got[key])
	}
	require.ElementsMatch(t, []string{"rename it to " + recoveredName(topicID(1)), "rename it to " + recoveredName(topicID(4))}, d.actions()[:len(d.actions())-1])
}

// A plan that had skipped a file would drop the keys in it.
func TestPlanIgnoresNoFailedRead(t *testing.T) {
	d := newDamaged(t, keys{topicKey(1): topicValue("orders", 1)}, segmentFile(1, 0))
	for failing := 1; ; failing++ {
		reads := 0
		d.disk.Inject(func(op errorfs.Op) error {
			if op.Kind != errorfs.OpList && (op.Kind != errorfs.OpOpen || !strings.HasSuffix(op.Path, ".sst")) {
				return nil
			}
			reads++
			if reads == failing {
				return syscall.EIO
			}
			return nil
		})
		_, err := d.Plan()
		if reads < failing {
			require.NoError(t, err)
			return
		}
		require.ErrorContains(t, err, syscall.EIO.Error(), "read %d", failing)
	}
}

// Each step fails in turn, and then the power.
func TestReplaceCanBeInterruptedAndRunAgain(t *testing.T) {
	d := newDamaged(t, keys{topicKey(1): topicValue("orders", 1)}, segmentFile(1, 0))
	repaired, err := d.Plan()
	require.NoError(t, err)
	steps := []errorfs.OpKind{errorfs.OpRemoveAll, errorfs.OpMkdirAll, errorfs.OpRename, errorfs.OpOpenDir}
	for failing, finished := 1, false; !finished; failing++ {
		disk := simdisk.New(1)
		files := volume.NewFS(disk.Attach(func(errorfs.Op) error { return nil }))
		require.NoError(t, volume.CopyDir(d.Dir.FS, "/data/meta", files, "/data/meta"))
		require.NoError(t, volume.CopyDir(d.Dir.FS, "/data/topics/"+topicID(1).String(), files, "/data/topics/"+topicID(1).String()))
		disk = disk.Copy()

		taken := 0
		err := metadataOn(volume.NewFS(disk.Attach(func(op errorfs.Op) error {
			if !slices.Contains(steps, op.Kind) {
				return nil
			}
			taken++
			if taken == failing {
				return syscall.EIO
			}
			return nil
		}))).Replace(repaired)
		finished = taken < failing
		require.Equal(t, finished, err == nil, "step %d: %v", failing, err)

		disk = disk.AfterPowerFailure(rand.New(rand.NewPCG(1, 1)), 0) // #nosec G404 -- a seeded simulation
		next := metadataOn(volume.NewFS(disk.Attach(func(errorfs.Op) error { return nil })))
		again, err := next.Plan()
		require.NoError(t, err)
		if again != nil {
			require.False(t, finished, "a finished repair is durable")
			require.NoError(t, next.Replace(again))
		}
		got, err := kv.Salvage(next.Dir.FS, "/data/meta")
		require.NoError(t, err)
		require.Equal(t, topicValue("orders", 1), got[topicKey(1)], "step %d", failing)
		require.NoError(t, next.ReadAll(next.Dir.FS))
		require.False(t, next.Dir.FS.Exists("/data/meta.new"))
	}
}

// After the old metadata has moved to the quarantine, the replacement is the only copy.
func TestReplacementOfAnInterruptedRepairIsNeverDeleted(t *testing.T) {
	for _, failing := range [][]errorfs.OpKind{{errorfs.OpMkdirAll}, {errorfs.OpMkdirAll, errorfs.OpRename}} {
		d := newDamaged(t, keys{topicKey(1): topicValue("orders", 1)}, segmentFile(1, 0))
		require.NoError(t, d.disk.Rename("/data/meta", "/data/meta.new"))
		repaired, err := d.Plan()
		require.NoError(t, err)
		d.disk.Inject(func(op errorfs.Op) error {
			if slices.Contains(failing, op.Kind) {
				return syscall.EIO
			}
			return nil
		})
		require.ErrorIs(t, d.Replace(repaired), syscall.EIO)
		d.disk.Inject(nil)
		require.Equal(t, topicValue("orders", 1), d.rebuilt()[topicKey(1)])
	}
}

func TestUnfinishedReplacementIsIgnored(t *testing.T) {
	d := newDamaged(t, keys{topicKey(1): topicValue("orders", 1)}, segmentFile(1, 0))
	require.NoError(t, d.disk.MkdirAll("/data/meta.new", volume.DirMode))
	require.NoError(t, d.Dir.FS.WriteFile("/data/meta.new/000099.sst", nil))
	require.Equal(t, topicValue("orders", 1), d.rebuilt()[topicKey(1)])
	repaired, err := d.Plan()
	require.NoError(t, err)
	require.NoError(t, d.Replace(repaired))
	require.False(t, d.disk.Has("/data/meta/000099.sst"))
	kept, err := kv.Salvage(d.Dir.FS, d.Dir.Quarantine.Dir+"/meta")
	require.NoError(t, err)
	require.Contains(t, kept, topicKey(1), "the quarantine has the original")
}
