package embedded_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// TestLiveBackup copies meta/ and topics/ at different moments while segments grow,
// roll and are compacted. The copy must serve every record from before the earlier
// moment, or a later one with its key, and nothing that was never written.
func TestLiveBackup(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"delete", "compact"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			live := newBox(t, nil, withoutSync())
			p := newTopic(live, "t", "cleanup.policy", policy, "segment.bytes", "1048576", "min.cleanable.dirty.ratio", "0")
			rng := rand.New(rand.NewPCG(1, 1))
			var keys []string // by offset
			type moment struct {
				meta, topics map[string][]byte
				end          int
			}
			var moments []moment
			for _, appends := range []int{3, 2, 14, 12} {
				for range appends {
					key := fmt.Sprint(rng.IntN(6))
					value := fmt.Appendf(nil, "%d %s", len(keys), strings.Repeat("x", 100_000))
					require.NoError(t, appendOne(live.store, p, recordtest.New(recordtest.Record{Key: []byte(key), Value: value})).Err)
					keys = append(keys, key)
				}
				live.store.Compact()
				require.NoError(t, live.store.Tick())
				require.NoError(t, commitAt(live, p, 1))
				moments = append(moments, moment{contents(t, live.fs, "/data/meta"), contents(t, live.fs, "/data/topics"), len(keys)})
			}
			for _, meta := range moments {
				for _, topics := range moments {
					b := restore(t, live, meta.meta, topics.topics)
					check := func() []backendtest.Record {
						records, unreadable := consume(b, p)
						require.Empty(t, unreadable)
						for offset, key := range keys[:topics.end] {
							require.True(t, slices.ContainsFunc(records, func(r backendtest.Record) bool {
								return r.Offset == int64(offset) || policy == "compact" && r.Offset > int64(offset) && string(r.Key) == key
							}), "offset %d, metadata of %d, segments of %d", offset, meta.end, topics.end)
						}
						return records
					}
					for _, r := range check() {
						require.True(t, strings.HasPrefix(string(r.Value), fmt.Sprint(r.Offset, " ")))
					}
					added := appendOne(b.store, p, recordtest.New(recordtest.Record{Key: []byte("new"), Value: []byte("new")}))
					require.NoError(t, added.Err)
					b.kill()
					b.store.Compact()
					records := check()
					require.Equal(t, added.BaseOffset, records[len(records)-1].Offset)
					b.close()
				}
			}
		})
	}
}

// restore opens a store on copied files.
func restore(t *testing.T, like *box, parts ...map[string][]byte) *box {
	b := copyOf(t, like, parts...)
	b.open()
	t.Cleanup(b.close)
	return b
}

// copyOf returns a closed store with copied files.
func copyOf(t *testing.T, like *box, parts ...map[string][]byte) *box {
	files := vfs.NewCrashableMem()
	for _, part := range parts {
		for _, name := range slices.Sorted(maps.Keys(part)) {
			require.NoError(t, files.MkdirAll(path.Dir(name), 0o700))
			f, err := files.Create(name, vfs.WriteCategoryUnspecified)
			require.NoError(t, err)
			_, err = f.Write(slices.Clone(part[name])) // under -race, MemFS overwrites the buffer
			require.NoError(t, err)
			require.NoError(t, f.Close())
		}
	}
	b := &box{TB: t, fs: files, cfg: like.cfg, opts: like.opts}
	b.opts.Log = nil
	return b
}

// A consumer must reach the end of a log whose last file is not in the copy.
func TestReadToEndWithoutLastFile(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newTopic(b, "t", "segment.bytes", "1048576")
	for range 2 {
		require.NoError(t, appendOne(b.store, p, recordtest.Values(strings.Repeat("x", 600_000))).Err)
	}
	b.close()
	require.NoError(t, b.fs.Remove(segmentPath(b, p, "1")))
	for range 2 {
		b.reopen()
		available, bounds, err := b.store.Available(t.Context(), p, 1, 1)
		require.NoError(t, err)
		require.EqualValues(t, 1, available)
		require.Equal(t, backend.Bounds{End: 2}, bounds)
		records, unreadable := consume(b, p)
		require.Len(t, records, 1)
		require.Empty(t, unreadable)
	}
}

// Records can be appended and deleted between the copying of topics/ and of meta/. A
// power failure leaves the same state: a log that ends below its start offset.
func TestVerifyLogThatEndsBelowItsStart(t *testing.T) {
	t.Parallel()
	live := newBox(t, nil, withoutSync())
	p := newTopic(live, "t")
	require.NoError(t, appendOne(live.store, p, recordtest.Values("a")).Err)
	topics := contents(t, live.fs, "/data/topics")
	for range 3 {
		require.NoError(t, appendOne(live.store, p, recordtest.Values("b")).Err)
	}
	_, err := live.store.DeleteRecords(t.Context(), p, 3)
	require.NoError(t, err)

	b := copyOf(t, live, topics, contents(t, live.fs, "/data/meta"))
	b.opts.FS = b.fs
	_, err = embedded.Verify(t.Context(), b.cfg, b.opts)
	require.NoError(t, err)
	b.open()
	t.Cleanup(b.close)
	require.EqualValues(t, 3, appendOne(b.store, p, recordtest.Values("c")).BaseOffset)
}
