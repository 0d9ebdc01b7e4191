package compat_test

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/storage/format"
)

// These tests mark one value of a fixture as newer and start a gateway over it.

const (
	embeddedFixture  = "testdata/9732b88/embedded-clean"
	compactedFixture = "testdata/9732b88/embedded-compacted"
)

// newerByte raises the version byte at an index above the format's latest.
func newerByte(f format.Format, index int) func([]byte) []byte {
	return func(value []byte) []byte {
		value = slices.Clone(value)
		value[index] = byte(f.Latest + 1)
		return value
	}
}

// newerText puts the marker of the next version before a text value.
func newerText(f format.Format) func([]byte) []byte {
	return func(value []byte) []byte { return fmt.Appendf(nil, "v%d:%s", f.Latest+1, value) }
}

// newerCase marks the last value whose key has a prefix.
type newerCase struct {
	name   string
	prefix string
	mark   func([]byte) []byte
	object string // a pattern for how the error names the value
}

// apply returns the key to change and its new value.
func (c newerCase) apply(t *testing.T, values map[string][]byte) (key string, value []byte) {
	keys := slices.Sorted(maps.Keys(values))
	slices.Reverse(keys)
	i := slices.IndexFunc(keys, func(key string) bool { return strings.HasPrefix(key, c.prefix) })
	require.GreaterOrEqual(t, i, 0, "the fixture has no key that begins with %q", c.prefix)
	return keys[i], c.mark(values[keys[i]])
}

// flags configure the gateway. Only group snapshots need a feature to be enabled:
// everything else stops a gateway that would not use the value, too.
func (c newerCase) flags(storage []string) []string {
	if c.name == groupSnapshot {
		return append(storage, "--groups.coordinator=durable")
	}
	return append(storage, "--quotas.keeper=none")
}

const groupSnapshot = "group snapshot"

// requireRefusal fails unless the gateway exits at once and names the object.
func requireRefusal(t *testing.T, object string, flags []string) {
	t.Helper()
	s := current().launch(t, flags...)
	require.Empty(t, s.ready, "the gateway started")
	require.Equal(t, 1, s.cmd.ProcessState.ExitCode())
	lines := strings.Split(strings.TrimSpace(s.log.String()), "\n")
	last := lines[len(lines)-1]
	require.Regexp(t, object+".*written by a newer version", last)
	require.NotContains(t, last, "backup", "newer data is not damaged")
}

// withPebble opens the metadata of an embedded store.
func withPebble(t *testing.T, dir string, use func(*pebble.DB)) {
	db, err := pebble.Open(filepath.Join(dir, "meta"), &pebble.Options{Logger: quietLogger{pebble.DefaultLogger}})
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	use(db)
}

type quietLogger struct{ pebble.Logger }

func (quietLogger) Infof(string, ...any) {}

func pebbleValues(t *testing.T, dir string) map[string][]byte {
	values := map[string][]byte{}
	withPebble(t, dir, func(db *pebble.DB) {
		it, err := db.NewIter(nil)
		require.NoError(t, err)
		for ok := it.First(); ok; ok = it.Next() {
			values[string(it.Key())] = slices.Clone(it.Value())
		}
		require.NoError(t, it.Close())
	})
	return values
}

func setPebbleValue(t *testing.T, dir, key string, value []byte) {
	withPebble(t, dir, func(db *pebble.DB) { require.NoError(t, db.Set([]byte(key), value, pebble.Sync)) })
}

// checksums returns the checksum of every file below a directory.
func checksums(t *testing.T, dir string) map[string][sha256.Size]byte {
	sums := map[string][sha256.Size]byte{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			sums[path] = sha256.Sum256([]byte(readFile(t, path)))
		}
		return err
	}))
	return sums
}

func TestNewerEmbeddedMetadata(t *testing.T) {
	t.Parallel()
	value := newerByte(format.EmbeddedValue, 0)
	nextLayout := func([]byte) []byte { return fmt.Append(nil, format.EmbeddedLayout.Latest+1) }
	for fixture, cases := range map[string][]newerCase{
		embeddedFixture: {
			{"layout", "f", nextLayout, "storage.dir"},
			{"topic entry", "t", newerText(format.EmbeddedTopic), "topic [0-9a-f-]{36}"},
			{"partition state", "s", value, `state of topic "[a-z-]+", partition \d`},
			{"log start", "b", value, `log start offset of topic "trimmed", partition 0`},
			{"segment", "g", value, `segment of topic "trimmed", partition 0`},
			{"index", "i", value, `index entry of topic "indexed", partition 0`},
			{"producer", "r", value, `producer state of topic "idempotent", partition 0`},
			{"offset", "o", newerByte(format.Offset, 0), `committed offset of group "offsets-only"`},
			{"group value", "u", value, `group "static"`},
			{"ACL", "e\x00\x00\x00\x03acl", newerText(format.ACL), `ACL "[0-9a-f]{64}"`},
			{"quota", "e\x00\x00\x00\x05quota", newerText(format.Quota), `quota .*alice`},
			{"SCRAM credential", "e\x00\x00\x00\x05scramSCRAM-SHA-256", newerText(format.Credential), `"SCRAM-SHA-256/alice"`},
		},
		compactedFixture: {{"compacted segment", "l", value, `compacted segment of topic "compacted", partition 0`}},
	} {
		for _, c := range cases {
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				dir := openEmbedded(t, fixture)
				key, value := c.apply(t, pebbleValues(t, dir))
				setPebbleValue(t, dir, key, value)
				before := checksums(t, dir)
				requireRefusal(t, c.object, c.flags(embeddedFlags(dir)))
				require.Equal(t, before, checksums(t, dir))
			})
		}
	}
}

// The coordinator reads snapshots after the store has opened, so Pebble's files change.
func TestNewerEmbeddedGroupSnapshot(t *testing.T) {
	t.Parallel()
	dir := openEmbedded(t, embeddedFixture)
	c := newerCase{groupSnapshot, "u", newerByte(format.GroupSnapshot, 1), `group "static"`}
	key, value := c.apply(t, pebbleValues(t, dir))
	setPebbleValue(t, dir, key, value)
	values, segments := pebbleValues(t, dir), checksums(t, filepath.Join(dir, "topics"))

	requireRefusal(t, c.object, c.flags(embeddedFlags(dir)))
	after := pebbleValues(t, dir)
	for _, key := range []string{"f", "m", "p"} { // each start stores the layout version, its boot ID and its leader epoch
		delete(values, key)
		delete(after, key)
	}
	require.Equal(t, values, after)
	require.Equal(t, segments, checksums(t, filepath.Join(dir, "topics")))
}

func TestNewerPebbleFormat(t *testing.T) {
	t.Parallel()
	dir := openEmbedded(t, embeddedFixture)
	markers, err := filepath.Glob(filepath.Join(dir, "meta", "marker.format-version.*"))
	require.NoError(t, err)
	require.Len(t, markers, 1)
	require.NoError(t, os.Rename(markers[0], strings.TrimSuffix(markers[0], filepath.Ext(markers[0]))+".999"))
	before := checksums(t, dir)
	requireRefusal(t, "storage.dir", embeddedFlags(dir))
	require.Equal(t, before, checksums(t, dir))
}

// A store without records is checked too, although it may be created again if it is damaged.
func TestNewerLayoutWithoutRecords(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	current().serve(t, embeddedFlags(dir)...).stop(t)
	setPebbleValue(t, dir, "f", fmt.Append(nil, format.EmbeddedLayout.Latest+1))
	before := checksums(t, dir)
	requireRefusal(t, "storage.dir", embeddedFlags(dir))
	require.Equal(t, before, checksums(t, dir))
}

func TestNewerOffsetExportIsRefused(t *testing.T) {
	t.Parallel()
	dir := openEmbedded(t, embeddedFixture)
	before := checksums(t, dir)
	lines := `{"version":1,"group":"new","topic":"records","partition":0,"offset":1}` + "\n" +
		fmt.Sprintf(`{"unknown":true,"offset":"of another type","version":%d}`, format.OffsetExport.Latest+1) + "\n"
	r := current().withStdin(lines).try(t, append([]string{"offsets", "import"}, embeddedFlags(dir)...)...)
	require.Equal(t, 1, r.code)
	require.Regexp(t, "line 2: written by a newer version", r.stderr)
	require.Equal(t, before, checksums(t, dir))
}
