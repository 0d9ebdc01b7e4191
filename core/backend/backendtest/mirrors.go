package backendtest

import (
	"errors"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

const source = "cluster/topic"

// mirrors returns the backend's optional mirrors, or skips the test.
func (h *harness) mirrors() backend.Mirrors {
	mirrors, ok := backend.As[backend.Mirrors](h.Backend)
	if !ok {
		h.Skip("this backend has no mirrors")
	}
	if formats, ok := backend.As[backend.TopicFormats](h.Backend); ok {
		_, err := formats.NewTopicFormat(map[string]string{topicconfig.MirrorSource: source})
		if errors.As(err, new(*backend.ConfigError)) {
			h.Skip(err)
		}
	}
	return mirrors
}

// mirror creates a mirror with one partition.
func (h *harness) mirror(name string, configs ...string) backend.Partition {
	h.mirrors()
	return h.log(name, append(configs, topicconfig.MirrorSource, source)...)
}

// importOf returns an import that covers the offsets from end up to newEnd, with batches at their
// base offsets and gaps between them.
func (h *harness) importOf(p backend.Partition, end, newEnd int64, batches ...recordtest.Batch) backend.Import {
	var raw []byte
	next := end
	for _, b := range batches {
		raw = append(mirror.AppendGap(raw, next, b.BaseOffset), b.Bytes()...)
		next = b.BaseOffset + int64(len(b.Records))
	}
	return backend.Import{Partition: p, Source: source, ExpectedEnd: end, Batches: split(h, mirror.AppendGap(raw, next, newEnd))}
}

func (h *harness) importOne(in backend.Import) backend.Imported {
	return h.mirrors().Import(h.Context(), []backend.Import{in})[0]
}

// mustImport applies an import, and returns the bounds.
func (h *harness) mustImport(in backend.Import) backend.Bounds {
	h.Helper()
	got := h.importOne(in)
	require.NoError(h, got.Err)
	require.Equal(h, h.bounds(in.Partition), got.Bounds)
	return got.Bounds
}

// setSource sets a topic's source, or removes it if the value is empty.
func (h *harness) setSource(p backend.Partition, value string) error {
	return h.Backend.AlterTopic(h.Context(), p.Topic, func(present map[string]string) (map[string]string, error) {
		after := map[string]string{}
		maps.Copy(after, present)
		after[topicconfig.MirrorSource] = value
		if value == "" {
			delete(after, topicconfig.MirrorSource)
		}
		return after, nil
	})
}

func atOffset(offset int64, b recordtest.Batch) recordtest.Batch {
	b.BaseOffset = offset
	return b
}

func importKeepsOffsets(h *harness) {
	const start = 5_000_000_000
	p := h.mirror("t", "message.timestamp.type", "LogAppendTime", "compression.type", "gzip", "max.message.bytes", "1")
	in := h.importOf(p, 0, start+20, atOffset(start, keyed("a", "1", "b", "2").At(1000)), atOffset(start+10, keyed("a", "3").At(2000)))
	in.LogStart = start + 1
	want := backend.Bounds{Start: start + 1, End: start + 20}
	require.Equal(h, want, h.mustImport(in))
	h.afterRestarts(func() {
		require.Equal(h, want, h.bounds(p))
		require.Equal(h, []string{"5000000001 b=2", "5000000010 a=3"}, h.consume(p, want.Start))
		require.Equal(h, []string{"5000000010 a=3"}, h.consume(p, start+5))
		require.Empty(h, h.consume(p, start+15))
		found, err := h.Backend.FindTime(h.Context(), p, 1001)
		require.NoError(h, err)
		require.Equal(h, backend.Found{Offset: start + 10, Timestamp: 2000}, found)
		found, err = h.Backend.FindMaxTime(h.Context(), p)
		require.NoError(h, err)
		require.Equal(h, backend.Found{Offset: start + 10, Timestamp: 2000}, found)
		require.ErrorIs(h, h.append(p, recordtest.Values("x")).Err, backend.ErrMirror)
	})
}

func importIsConditional(h *harness) {
	p, plain := h.mirror("t"), h.log("plain")
	want := h.mustImport(h.importOf(p, 0, 3, keyed("a", "1")))
	for _, end := range []int64{-1, 0, 2, 4} {
		in := h.importOf(p, end, end+5)
		in.LogStart = 2
		got := h.importOne(in)
		require.ErrorIs(h, got.Err, backend.ErrOffsetOutOfRange)
		require.Equal(h, want, got.Bounds)
	}
	for _, other := range []string{"", "other"} {
		in := h.importOf(p, 3, 5)
		in.Source = other
		require.ErrorIs(h, h.importOne(in).Err, backend.ErrNotMirror)
		in = h.importOf(plain, 0, 5)
		in.Source = other
		require.ErrorIs(h, h.importOne(in).Err, backend.ErrNotMirror)
	}
	require.ErrorIs(h, h.importOne(h.importOf(backend.Partition{Topic: p.Topic, Index: 1}, 0, 5)).Err, backend.ErrUnknownPartition)
	require.Equal(h, want, h.bounds(p))
	require.Zero(h, h.bounds(plain))

	for _, step := range [][2]int64{{2, 2}, {1, 2}, {99, 3}} {
		in := h.importOf(p, 3, 3)
		in.LogStart = step[0]
		require.Equal(h, backend.Bounds{Start: step[1], End: 3}, h.mustImport(in))
	}
}

func mirrorRefusesOtherWrites(h *harness) {
	p, plain := h.mirror("t", "retention.ms", "1", "retention.bytes", "1"), h.log("plain")
	want := h.mustImport(h.importOf(p, 0, 1, keyed("a", "1").At(1000)))
	require.ErrorIs(h, h.append(p, from(0, 0, 0, 1)).Err, backend.ErrMirror)
	_, err := h.Backend.DeleteRecords(h.Context(), p, 1)
	require.ErrorIs(h, err, backend.ErrMirror)
	if h.Backend.Transactional() {
		_, err := h.Backend.GuardAppend(h.Context(), backend.TransactionalWrite{Partition: p})
		require.ErrorIs(h, err, backend.ErrMirror)
		require.NoError(h, h.Backend.WriteMarkers(h.Context(), []backend.Marker{{Partition: p}})[0], "a transaction can end")
	}
	require.ErrorAs(h, h.setSource(p, "other"), new(*backend.ConfigError))
	require.ErrorAs(h, h.setSource(plain, source), new(*backend.ConfigError))
	if h.Retain == nil {
		return
	}
	h.Retain()
	require.Equal(h, want, h.bounds(p))
	require.NoError(h, h.setSource(p, ""))
	h.Retain()
	require.Equal(h, backend.Bounds{Start: 1, End: 1}, h.bounds(p), "retention applies after the promotion")
}

func mirrorIsCompacted(h *harness) {
	h.mirrors()
	p := h.compactedLog(topicconfig.MirrorSource, source)
	h.mustImport(h.importOf(p, 0, 1<<33, atOffset(3, keyed("a", "1", "b", "2")), atOffset(1<<32, keyed("a", "3"))))
	require.Equal(h, []string{"4 b=2", "4294967296 a=3"}, h.compactTo(p, 2))
	h.mustImport(h.importOf(p, 1<<33, 1<<33+1, atOffset(1<<33, keyed("b", "4"))))
	require.Equal(h, []string{"4294967296 a=3", "8589934592 b=4"}, h.compactTo(p, 2))
}

// promotionFences races two importers and a committer with the promotion.
func promotionFences(h *harness) {
	p, mirrors := h.mirror("t"), h.mirrors()
	var writers sync.WaitGroup
	var stored atomic.Int64
	busy := make(chan struct{})
	promote := sync.OnceFunc(func() { close(busy) })
	for range 2 {
		writers.Go(func() {
			defer promote() // so that a failed import does not hang the test
			for end := int64(0); ; {
				got := mirrors.Import(h.Context(), []backend.Import{h.importOf(p, end, end+1, atOffset(end, keyed("k", "v")))})[0]
				switch {
				case got.Err == nil && stored.Add(1) == 20:
					promote()
				case got.Err != nil && !errors.Is(got.Err, backend.ErrOffsetOutOfRange):
					assert.ErrorIs(h, got.Err, backend.ErrNotMirror)
					return
				}
				end = got.Bounds.End
			}
		})
	}
	writers.Go(func() {
		var err error
		for c := commit(p, 0, ""); err == nil; c.Offset++ {
			c.MirrorSource = source
			err = h.Backend.CommitOffsets(h.Context(), "g", []backend.Commit{c})
		}
		assert.ErrorIs(h, err, backend.ErrNotMirror)
	})
	<-busy
	state := func() (backend.Bounds, map[backend.Partition]backend.CommittedOffset) {
		commits, err := h.Backend.FetchOffsets(h.Context(), "g", nil)
		require.NoError(h, err)
		return h.bounds(p), commits
	}
	require.NoError(h, h.setSource(p, ""))
	bounds, commits := state()
	writers.Wait()
	laterBounds, laterCommits := state()
	require.Equal(h, bounds, laterBounds)
	require.Equal(h, commits, laterCommits)
	require.Equal(h, stored.Load(), bounds.End, "each offset was imported once")
	require.GreaterOrEqual(h, bounds.End, int64(20))

	if h.Crash != nil {
		h.Backend = h.Crash()
	}
	require.ErrorIs(h, h.importOne(h.importOf(p, bounds.End, bounds.End+1)).Err, backend.ErrNotMirror)
	require.ErrorAs(h, h.setSource(p, source), new(*backend.ConfigError))
	require.NoError(h, h.setSource(p, ""), "a promotion can be repeated")
	require.Equal(h, bounds.End, h.store(p, from(0, 0, 0, 1)))
}

func mirrorEpochs(h *harness) {
	p := h.mirror("t")
	created := h.leaderEpoch(p)
	require.Greater(h, created, int32(1_000_000), "above any Kafka's")
	requireEnd := func(end int64, sourceEpochs ...int32) {
		h.Helper()
		for _, epoch := range append(sourceEpochs, 0, 7) {
			require.Equal(h, backend.EpochEnd{Epoch: 0, Offset: end}, h.epochEnd(p, epoch), "epoch %d", epoch)
		}
	}
	first := h.importOf(p, 0, 2, keyed("a", "1"))
	first.Batches[0].SetLeaderEpoch(7)
	h.mustImport(first)
	requireEnd(2)
	if h.Reopen != nil {
		h.Backend = h.Reopen()
	}
	h.mustImport(h.importOf(p, 2, 4, atOffset(2, keyed("a", "2"))))
	requireEnd(4)
	epoch, err := h.Backend.EpochAt(h.Context(), p, 4)
	require.NoError(h, err)
	require.Zero(h, epoch, "the next import has epoch 0 too")

	before := h.leaderEpoch(p)
	require.NoError(h, h.setSource(p, ""))
	promoted := h.leaderEpoch(p)
	require.Greater(h, promoted, before)
	requireEnd(4, before)
	h.store(p, recordtest.Values("own"))
	requireEnd(4, before)
	h.requireEpochs(p, []int32{0, 0, 0, 0, promoted})
	if h.Crash != nil {
		running := h.Backend
		if h.Backend = h.Crash(); h.Backend != running { // otherwise only its server has crashed
			require.Greater(h, h.leaderEpoch(p), promoted)
		}
		requireEnd(4, before)
	}
}
