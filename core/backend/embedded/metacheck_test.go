package embedded_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/record/recordtest"
)

// metaFile returns the path of the newest file in meta/ whose name contains part.
func metaFile(b *box, part string) string {
	names, err := b.fs.List("/data/meta")
	require.NoError(b, err)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, part) || strings.HasPrefix(name, "marker") })
	return "/data/meta/" + slices.Max(names)
}

// tenTopics returns a closed store with ten topics of one record each.
func tenTopics(t *testing.T, killed bool) *box {
	b := newBox(t, nil, withoutSync())
	for i := range 10 {
		require.NoError(t, appendOne(b.store, newTopic(b, fmt.Sprint("topic-", i)), recordtest.Values("x")).Err)
	}
	if killed {
		b.fs = crashed(b.fs.(*vfs.MemFS), 100, 1)
	}
	b.close()
	return b
}

func (b *box) reboot() { b.opts.BootID = func() string { return "another boot" } }

func flipIn(text string) func([]byte) []byte {
	return func(data []byte) []byte { data[bytes.Index(data, []byte(text))] ^= 1; return data }
}

func wipe(text string) func([]byte) []byte {
	return func(data []byte) []byte { clear(data[bytes.Index(data, []byte(text)):][:len(text)]); return data }
}

func flipAt(pos int) func([]byte) []byte {
	return func(data []byte) []byte { data[(pos+len(data))%len(data)] ^= 1; return data }
}

// metadataDamage lists ways to damage the store of tenTopics. After a repair,
// `named` topics still have their names.
var metadataDamage = map[string]struct {
	killed bool
	file   string
	change func([]byte) []byte // nil removes the file
	named  int
}{
	"a bit in the log":                   {true, ".log", flipIn("topic-3"), 10},
	"a bit in the log's last commit":     {true, ".log", flipIn("topic-9"), 10},
	"several bytes in the log":           {true, ".log", wipe("topic-3"), 9},
	"the log is missing":                 {true, ".log", nil, 0},
	"a bit in a table":                   {false, ".sst", flipAt(30), 10},
	"the table is missing":               {false, ".sst", nil, 0},
	"a bit in the manifest":              {false, "MANIFEST", flipAt(10), 10},
	"a bit in the manifest's last entry": {false, "MANIFEST", flipAt(-3), 10},
	"several bytes in the manifest":      {false, "MANIFEST", wipe("leveldb"), 10},
	"the manifest is missing":            {false, "MANIFEST", nil, 10},
}

func eachMetadataDamage(t *testing.T, test func(t *testing.T, b *box, named int)) {
	for name, c := range metadataDamage {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := tenTopics(t, c.killed)
			if c.change == nil {
				require.NoError(t, b.fs.Remove(metaFile(b, c.file)))
			} else {
				edit(t, b.fs, metaFile(b, c.file), c.change)
			}
			test(t, b, c.named)
		})
	}
}

func TestDamagedMetadataRefusesToStart(t *testing.T) {
	t.Parallel()
	eachMetadataDamage(t, func(t *testing.T, b *box, _ int) {
		before := contents(t, b.fs, "/data")
		for range 2 {
			_, err := b.try()
			require.ErrorContains(t, err, "run kafka-gateway storage repair")
			require.Equal(t, before, contents(t, b.fs, "/data"))
			b.reboot()
		}
	})
}

// Topics and credentials are worth keeping even if no record has been stored.
func TestDamagedMetadataWithoutRecords(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	newTopic(b, "topic")
	b.fs = crashed(b.fs.(*vfs.MemFS), 100, 1)
	b.close()
	edit(t, b.fs, metaFile(b, ".log"), flipIn("topic"))
	_, err := b.try()
	require.ErrorContains(t, err, "is flipped")
}

// A gap among commits that were never synced is normal after a power failure, and
// damage without one.
func TestGapInUnsyncedCommits(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	fill(b)
	for _, state := range []string{"first", "second", "third"} {
		require.NoError(t, b.store.SaveGroup(t.Context(), "g", []byte(state)))
	}
	b.fs = crashed(b.fs.(*vfs.MemFS), 100, 1)
	b.close()
	log := metaFile(b, ".log")
	edit(t, b.fs, log, wipe("second"))
	torn := contents(t, b.fs, "/data")[log]
	_, err := b.try()
	require.ErrorContains(t, err, "1 intact commits follow")

	b.reboot()
	logs := watchLog(b)
	b.open()
	kept := logs.FilterMessageSnippet("torn by a power failure").All()[0].ContextMap()["copy"].(string)
	require.Equal(t, map[string][]byte{kept: torn}, contents(t, b.fs, "/data/quarantine"))
	require.NoError(t, b.store.EachGroup(t.Context(), func(_ string, state []byte) error {
		require.Equal(t, "first", string(state))
		return nil
	}))
}

func TestTableDamagedWhileRunning(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	state := make([]byte, 50_000) // so that it is in a block of its own
	require.NoError(t, b.store.SaveGroup(t.Context(), "g", strconv.AppendQuote(state, "needle")))
	b.reopen()
	name := metaFile(b, ".sst")
	pos := bytes.Index(contents(t, b.fs, "/data")[name], []byte("needle"))
	f, err := b.fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("rot"), int64(pos))
	require.NoError(t, errors.Join(err, f.Close()))
	b.store.DropCache()

	require.NoError(t, b.store.Healthy(t.Context()))
	require.Error(t, b.store.EachGroup(t.Context(), func(string, []byte) error { return nil }))
	require.ErrorContains(t, b.store.Healthy(t.Context()), "a table is damaged")
}
