package embedded_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/storage"
)

// writeCalls returns the result of each way to write a batch.
func writeCalls(ctx context.Context, b *box, p backend.Partition) map[string]error {
	s, batch := b.store, recordtest.Values("x").Batch(b)
	return map[string]error{
		"Append":       s.Append(ctx, []backend.Append{{Partition: p, Batch: batch}})[0].Err,
		"AppendAt":     storage.ConditionalAppenderOf(s)(ctx, storage.ConditionalAppend{Partition: p, Batch: batch}),
		"WriteMarkers": s.WriteMarkers(ctx, []backend.Marker{{Partition: p, ProducerID: 7}})[0],
		"Import":       s.Import(ctx, []backend.Import{{Partition: p, Source: "s", Batches: []record.Batch{batch}}})[0].Err,
	}
}

// topicCalls returns the result of each call that names a topic or a partition.
func topicCalls(b *box, p backend.Partition) map[string]error {
	ctx, s := b.Context(), b.store
	_, _, readErr := s.Read(ctx, backend.Read{Partition: p})
	_, _, availableErr := s.Available(ctx, p, 0, 1)
	calls := writeCalls(ctx, b, p)
	for call, err := range map[string]error{
		"Read":          readErr,
		"Available":     availableErr,
		"Bounds":        errorOf(s.Bounds(ctx, p)),
		"FindTime":      errorOf(s.FindTime(ctx, p, 0)),
		"FindMaxTime":   errorOf(s.FindMaxTime(ctx, p)),
		"EpochAt":       errorOf(s.EpochAt(ctx, p, 0)),
		"EpochEnd":      errorOf(s.EpochEnd(ctx, p, 0)),
		"DeleteRecords": errorOf(s.DeleteRecords(ctx, p, 0)),
		"ProbeWrite":    s.ProbeWrite(ctx, p),
		"Sizes":         errorOf(s.Sizes(ctx, p.Topic)),
		"Topic":         errorOf(s.Topic(ctx, "t")),
		"TopicByID":     errorOf(s.TopicByID(ctx, p.Topic)),
		"GrowTopic":     s.GrowTopic(ctx, p.Topic, 2),
		"AlterTopic":    b.promote(p),
		"DeleteTopic":   s.DeleteTopic(ctx, p.Topic),
		"RaiseEpoch":    s.RaiseEpoch(ctx, p, "s", 1),
		"WhileMirror":   s.WhileMirror(ctx, p.Topic, "", func() error { return nil }),
	} {
		calls[call] = err
	}
	return calls
}

func TestCallsForAnUnknownTopicFail(t *testing.T) {
	t.Parallel()
	onVolume(t, "each call", false, func(t *testing.T, v *volumeBox) {
		p := backend.Partition{Topic: uuid.New()}
		for call, err := range topicCalls(v.box, p) {
			require.ErrorIs(t, err, backend.ErrUnknownTopic, call)
		}
		require.Zero(t, v.store.LeaderEpoch(p.Topic))
		_, stop := v.store.Watch([]backend.Partition{p})
		stop()
	})
}

func TestCallsFailWhileTheStoreIsNotOpen(t *testing.T) {
	t.Parallel()
	onVolume(t, "before Start and after Close", false, func(t *testing.T, v *volumeBox) {
		ctx, closed := t.Context(), v.store
		p := newTopic(v.box, "t")
		v.close()
		for _, s := range []*embedded.Store{closed, embedded.New(v.cfg, nil, v.opts)} {
			calls := topicCalls(&box{TB: t, store: s}, p)
			calls["Healthy"] = s.Healthy(ctx)
			calls["NewProducerID"] = errorOf(s.NewProducerID(ctx))
			calls["OpenTransactions"] = errorOf(s.OpenTransactions(ctx))
			calls["AlterTopicDefaults"] = s.AlterTopicDefaults(ctx, nil)
			calls["CommitOffsets"] = s.CommitOffsets(ctx, "g", nil)
			calls["AdmitOffsets"] = s.AdmitOffsets(ctx, "g", nil)
			calls["DeleteOffsets"] = s.DeleteOffsets(ctx, "g")
			calls["ExpireOffsets"] = errorOf(s.ExpireOffsets(ctx, "g", time.Now(), nil))
			calls["SaveGroup"] = s.SaveGroup(ctx, "g", nil)
			calls["EachGroup"] = s.EachGroup(ctx, nil)
			calls["ChangeEntries"] = s.ChangeEntries(ctx, "kind", nil)
			for call, err := range calls {
				require.ErrorIs(t, err, backend.ErrUnavailable, call)
			}
			require.Zero(t, s.LeaderEpoch(p.Topic))
			_, stop := s.Watch([]backend.Partition{p})
			stop()
			require.Empty(t, s.Outages())
			require.NoError(t, s.Close())
		}
	})
}

func TestCanceledCallsWriteNothing(t *testing.T) {
	inBothModes(t, func(t *testing.T, v *volumeBox) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for _, p := range []backend.Partition{newTopic(v.box, "t"), newTopic(v.box, "mirror", mirror.SourceConfig, "s")} {
			for call, err := range writeCalls(ctx, v.box, p) {
				require.ErrorIs(t, err, context.Canceled, call)
			}
			require.Zero(t, v.end(p))
		}
	})
}

func TestCallsWriteNothingOnceTheMetadataHasFailed(t *testing.T) {
	t.Parallel()
	onVolume(t, "each call", false, func(t *testing.T, v *volumeBox) {
		ctx, s := t.Context(), v.store
		p, state := newTopic(v.box, "t"), newTopic(v.box, "state")
		transact(v.box, p, recordtest.Values("x").From(7, 0, 0))
		require.NoError(t, commitAt(v.box, p, 1))
		s.KeepSpaceFor("state")
		v.failMetadata()
		for call, err := range map[string]error{
			"Append":                  appendOne(s, p, recordtest.Values("x")).Err,
			"Append to a state topic": appendOne(s, state, recordtest.Values("x")).Err,
			"AppendAt":                v.appendAt(p, 1, recordtest.Values("x")),
			"WriteMarkers":            s.WriteMarkers(ctx, []backend.Marker{{Partition: p, ProducerID: 7}})[0],
			"DeleteOffsets":           s.DeleteOffsets(ctx, "g"),
			"SaveGroup":               s.SaveGroup(ctx, "g", []byte("state")),
			"AlterTopicDefaults":      s.AlterTopicDefaults(ctx, func(d topicconfig.Defaults) (topicconfig.Defaults, error) { return d, syscall.EIO }),
		} {
			require.ErrorIs(t, err, syscall.EIO, call)
		}
		require.EqualValues(t, 1, v.end(p))
		require.Zero(t, v.end(state))
	})
}

func TestCallsOfProducersDoNotReachAMirror(t *testing.T) {
	t.Parallel()
	onVolume(t, "each call", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", mirror.SourceConfig, "s")
		v.store.KeepSpaceFor("t")
		require.ErrorIs(t, appendOne(v.store, p, recordtest.Values("x")).Err, backend.ErrMirror)
		require.ErrorIs(t, v.appendAt(p, 0, recordtest.Values("x")), backend.ErrMirror)
		change := func() error { return errors.ErrUnsupported }
		require.Equal(t, errors.ErrUnsupported, v.store.WhileMirror(t.Context(), p.Topic, "s", change))
		require.Equal(t, backend.ErrNotMirror, v.store.WhileMirror(t.Context(), p.Topic, "another", change))
	})
}

func TestCallsOverlapOnlyWithoutAWrapper(t *testing.T) {
	inBothModes(t, func(t *testing.T, v *volumeBox) {
		require.Equal(t, backend.Concurrency{Appends: true, SharedSyncs: v.cfg.Sync, Commits: v.cfg.Sync}, v.store.Concurrency(v.store))
		require.Zero(t, v.store.Concurrency(struct{ *embedded.Store }{v.store}))
	})
}

func TestImportMovesTheLogStartOnlyWithinWhatItHasStored(t *testing.T) {
	t.Parallel()
	importOne := func(v *volumeBox, p backend.Partition, end, logStart int64) backend.Imported {
		batch := recordtest.Values("a", "b")
		batch.BaseOffset = end
		in := backend.Import{Partition: p, Source: "s", ExpectedEnd: end, LogStart: logStart, Batches: []record.Batch{batch.Batch(v)}}
		return v.store.Import(v.Context(), []backend.Import{in})[0]
	}
	onVolume(t, "no failure", true, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", mirror.SourceConfig, "s")
		require.Equal(t, backend.Imported{Bounds: backend.Bounds{Start: 1, End: 2}}, importOne(v, p, 0, 1))
		require.ErrorIs(t, importOne(v, p, 7, 2).Err, backend.ErrOffsetOutOfRange)
		require.Equal(t, backend.Imported{Bounds: backend.Bounds{Start: 1, End: 4}}, importOne(v, p, 2, 0))
		require.Equal(t, backend.Imported{Bounds: backend.Bounds{Start: 6, End: 6}}, importOne(v, p, 4, 9))
	})
	onVolume(t, "the start cannot be stored", true, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", mirror.SourceConfig, "s")
		v.fail(1, errorfs.OpFileSyncData, "meta", syscall.EIO)
		got := importOne(v, p, 0, 1)
		require.ErrorIs(t, got.Err, syscall.EIO)
		require.Zero(t, got.Bounds.Start)
	})
	onVolume(t, "the batch cannot be written", true, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", mirror.SourceConfig, "s")
		require.NoError(t, importOne(v, p, 0, 0).Err)
		v.inject(func(op errorfs.Op) error {
			switch op.Kind {
			case errorfs.OpFileWriteAt:
				return syscall.EDQUOT
			case errorfs.OpFileSyncData:
				return syscall.EIO
			}
			return nil
		})
		require.ErrorIs(t, importOne(v, p, 2, 1).Err, syscall.EDQUOT)
	})
}

func TestImportMeetsAChangeAfterItsWrite(t *testing.T) {
	t.Parallel()
	importAnd := func(v *volumeBox, p backend.Partition, logStart int64, change func()) backend.Imported {
		in := backend.Import{Partition: p, Source: "s", LogStart: logStart, Batches: []record.Batch{recordtest.Values("a", "b").Batch(v)}}
		return v.store.Import(backend.WithQueued(v.Context(), change), []backend.Import{in})[0]
	}
	// queue starts a call that needs the store to itself, and returns once that waits for the import.
	queue := func(v *volumeBox, call func() error) {
		go func() { assert.NoError(v, call()) }()
		for v.health() == nil {
			runtime.Gosched()
		}
	}
	stored := backend.Imported{Bounds: backend.Bounds{End: 2}}
	onVolume(t, "a promotion", true, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", mirror.SourceConfig, "s")
		require.Equal(t, stored, importAnd(v, p, 1, func() { require.NoError(t, v.promote(p)) }))
	})
	onVolume(t, "a shutdown", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", mirror.SourceConfig, "s")
		require.Equal(t, stored, importAnd(v, p, 0, func() { queue(v, v.store.Close) }))
		synctest.Wait()
	})
	onVolume(t, "a reopening that loses the batch", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", mirror.SourceConfig, "s")
		v.during(0, onSegment(errorfs.OpList), func() { assert.NoError(t, v.inspect().Remove(segmentPath(v.box, p, "0"))) })
		require.Equal(t, backend.ErrOutcomeUnknown, importAnd(v, p, 1, func() { queue(v, v.store.Reopen) }).Err)
		synctest.Wait()
	})
}

func TestAppendIsRefusedOnceTheDiskCountsAsFull(t *testing.T) {
	t.Parallel()
	onVolume(t, "unless it is a replica's state", false, func(t *testing.T, v *volumeBox) {
		p, state := newTopic(v.box, "t"), newTopic(v.box, "state")
		v.store.KeepSpaceFor("state")
		v.store.MarkFull()
		require.ErrorIs(t, appendOne(v.store, p, recordtest.Values("x")).Err, backend.ErrStorage)
		put(v.box, state, recordtest.Values("x"))
	})
}

// A conversion would fail, because the payload cannot be decompressed.
func TestAppendConvertsOnlyABatchInAnotherCodec(t *testing.T) {
	t.Parallel()
	onVolume(t, "gzip", false, func(t *testing.T, v *volumeBox) {
		for _, codec := range []string{"producer", "gzip"} {
			batch, _, err := record.Parse(recordtest.Values("x").Compressed(record.Gzip).WithPayload([]byte("opaque")))
			require.NoError(t, err)
			p := newTopic(v.box, codec, "compression.type", codec)
			require.NoError(t, v.store.Append(t.Context(), []backend.Append{{Partition: p, Batch: batch}})[0].Err, codec)
		}
	})
}

func TestWatchWakesAtOnceIfADeletionHasOvertakenIt(t *testing.T) {
	t.Parallel()
	onVolume(t, "after its lookup", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		v.store.CloseOnlyTheLog(p)
		woken, stop := v.store.Watch([]backend.Partition{p})
		defer stop()
		require.Len(t, woken, 1)
	})
}

func TestEpochEndStartsOverIfTheLogStartMoves(t *testing.T) {
	t.Parallel()
	onVolume(t, "during its first read", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		for _, from := range []int64{0, 4} {
			putNumbered(v.box, p, from, from+4)
			v.reopen()
		}
		moved := v.during(0, onSegment(errorfs.OpFileReadAt), func() { deleteTo(v.box, p, 6) })
		end, err := v.store.EpochEnd(t.Context(), p, 0)
		require.NoError(t, err)
		require.True(t, moved.Load())
		require.Equal(t, backend.EpochEnd{Offset: 6}, end)
	})
}

func TestEachGroupStopsWhenItIsCanceled(t *testing.T) {
	t.Parallel()
	onVolume(t, "before the first", false, func(t *testing.T, v *volumeBox) {
		require.NoError(t, v.store.SaveGroup(t.Context(), "g", []byte("state")))
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, v.store.EachGroup(ctx, func(string, []byte) error { return nil }), context.Canceled)
	})
}

// keep may call the store, so each case changes that in the first call.
func TestExpiryOfOffsetsAsksOnceForEachTopic(t *testing.T) {
	t.Parallel()
	expire := func(v *volumeBox, topics int, change func(ids []uuid.UUID)) (asked []string, left int, err error) {
		var ids []uuid.UUID
		for i := range topics {
			topic, err := v.store.CreateTopic(v.Context(), backend.NewTopic{Name: fmt.Sprint("old-", i), Partitions: 2})
			require.NoError(v, err)
			ids = append(ids, topic.ID)
			for index := range int32(2) {
				v.commitNow(backend.Partition{Topic: topic.ID, Index: index})
			}
		}
		v.wait(time.Second)
		v.commitNow(newTopic(v.box, "recent"))
		left, err = v.store.ExpireOffsets(v.Context(), "g", time.Now().Add(-time.Millisecond), func(topic string) bool {
			if asked == nil {
				change(ids)
			}
			asked = append(asked, topic)
			return true
		})
		return asked, left, err
	}
	onVolume(t, "nothing expires, so the store is not needed again", false, func(t *testing.T, v *volumeBox) {
		asked, left, err := expire(v, 1, func([]uuid.UUID) { require.NoError(t, v.store.Close()) })
		require.NoError(t, err)
		require.Equal(t, []string{"old-0"}, asked)
		require.Equal(t, 3, left)
	})
	onVolume(t, "the next topic cannot be looked up", false, func(t *testing.T, v *volumeBox) {
		_, _, err := expire(v, 2, func([]uuid.UUID) { require.NoError(t, v.store.Close()) })
		require.ErrorIs(t, err, backend.ErrUnavailable)
	})
	onVolume(t, "the next topic is deleted", false, func(t *testing.T, v *volumeBox) {
		asked, _, err := expire(v, 2, func(ids []uuid.UUID) {
			for _, id := range ids {
				require.NoError(t, v.store.DeleteTopic(t.Context(), id))
			}
		})
		require.NoError(t, err)
		require.Equal(t, []string{""}, asked[1:])
	})
}

func (b *box) commitNow(p backend.Partition) {
	commit := backend.Commit{Partition: p, CommittedOffset: backend.CommittedOffset{CommitTime: time.Now()}}
	require.NoError(b, b.store.CommitOffsets(b.Context(), "g", []backend.Commit{commit}))
}
