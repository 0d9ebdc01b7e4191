package importrecords

import (
	"context"
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestConform(t *testing.T) { handlertest.Conform(t, new(importer).handler()) }
func TestReadme(t *testing.T)  { handlertest.Readme(t, new(importer).handler(), "README.md") }
func Fuzz(f *testing.F)        { handlertest.Fuzz(f, new(importer).handler()) }

// fixture is an importer over a store with the mirror "t".
type fixture struct {
	*importer
	store *embedded.Store
	p     backend.Partition
}

func open(t testing.TB) fixture {
	s := embeddedtest.Open(t)
	topic, err := s.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 1, Overrides: map[string]string{
		mirror.SourceConfig: "s", "max.decompressed.message.bytes": "1000",
	}})
	require.NoError(t, err)
	return fixture{&importer{topics: s, mirrors: s, readers: &readers{store: s}}, s, backend.Partition{Topic: topic.ID}}
}

func (f fixture) send(t testing.TB, end, logStart int64, batches []byte) mirror.ImportResult {
	req := mirror.ImportRequest{Partitions: []mirror.Import{{TopicID: f.p.Topic, Source: "s", ExpectedEnd: end, LogStart: logStart, Batches: batches}}}
	resp, err := f.importRecords(t.Context(), handler.Call{}, &req)
	require.NoError(t, err)
	return resp.Partitions[0]
}

func (f fixture) bounds(t testing.TB) backend.Bounds {
	bounds, err := f.store.Bounds(t.Context(), f.p)
	require.NoError(t, err)
	return bounds
}

// fixedID gives the mirror the ID that the scenarios use.
type fixedID struct {
	*embedded.Store
	id uuid.UUID
}

func (s fixedID) TopicByID(ctx context.Context, id uuid.UUID) (backend.Topic, error) {
	if id == (uuid.UUID{15: 1}) {
		id = s.id
	}
	return s.Store.TopicByID(ctx, id)
}

func (s fixedID) Import(ctx context.Context, imports []backend.Import) []backend.Imported {
	for i := range imports {
		imports[i].Partition.Topic = s.id
	}
	return s.Store.Import(ctx, imports)
}

func TestScenarios(t *testing.T) {
	handlertest.Scenarios(t, "testdata", func(t *testing.T) handlertest.Env {
		f := open(t)
		store := fixedID{f.store, f.p.Topic}
		f.topics, f.mirrors = store, store
		return handlertest.Env{Handler: f.handler()}
	})
}

// sparse returns a batch with records at some offset deltas.
func sparse(base int64, lastDelta int32, codec record.Codec, deltas ...int32) []byte {
	var b record.Builder
	b.Begin(nil, record.Start{BaseOffset: base, BaseTimestamp: 1000, Codec: codec})
	for _, delta := range deltas {
		b.Add(&record.Record{OffsetDelta: delta, TimestampDelta: int64(delta), Value: []byte("v")})
	}
	return b.Finish(lastDelta)
}

// with returns a copy of a batch with 4 other bytes, and a matching CRC.
func with(batch []byte, at int, value uint32) []byte {
	batch = slices.Clone(batch)
	binary.BigEndian.PutUint32(batch[at:], value)
	return recordtest.Seal(batch)
}

const atLastDelta, atMaxTimestamp, atCount = 23, 35, 57

func TestMalformedImportChangesNothing(t *testing.T) {
	f := open(t)
	good, gap := sparse(5, 3, record.None, 0, 2), mirror.AppendGap(nil, 5, 9)
	atFive := func(b recordtest.Batch) []byte { b.BaseOffset = 5; return b.Bytes() }
	wrongCRC := slices.Clone(good)
	wrongCRC[len(wrongCRC)-1]++
	for name, bad := range map[string][]byte{
		"wrong CRC":              wrongCRC,
		"truncated":              good[:len(good)-1],
		"hole":                   sparse(6, 0, record.None, 0),
		"overlap":                sparse(4, 1, record.None, 1),
		"producer":               atFive(recordtest.Values("v").From(1, 0, 0)),
		"transaction":            atFive(recordtest.Values("v").Transactional()),
		"marker":                 record.Marker{ProducerID: -1, ProducerEpoch: -1}.AppendBatch(nil, 5, 1000),
		"descending records":     sparse(5, 3, record.Gzip, 2, 1),
		"repeated offset":        sparse(5, 3, record.None, 1, 1),
		"record beyond the last": with(good, atLastDelta, 1),
		"negative last delta":    with(gap, atLastDelta, 1<<32-1),
		"negative count":         with(gap, atCount, 1<<32-1),
		"too few records":        with(good, atCount, 3),
		"too many records":       with(good, atCount, 1),
		"hidden records":         with(good, atCount, 0),
		"large record":           atFive(recordtest.Values(string(make([]byte, 1001))).Compressed(record.Zstd)),
	} {
		got := f.send(t, 0, 3, append(sparse(0, 4, record.None, 1), bad...))
		want := kerr.InvalidRecord
		if name == "wrong CRC" {
			want = kerr.CorruptMessage
		}
		require.Equal(t, want.Code, got.ErrorCode, name)
		require.Contains(t, *got.ErrorMessage, "batch at offset 5: ", name)
		require.Zero(t, f.bounds(t), name)
	}
	require.Equal(t, mirror.ImportResult{LogStart: 3, End: 9}, f.send(t, 0, 3, append(sparse(0, 4, record.None, 1), good...)))
}

func TestLargestTimestampIsCorrected(t *testing.T) {
	f := open(t)
	batches := append(with(mirror.AppendGap(nil, 0, 5), atMaxTimestamp, 1), with(sparse(5, 3, record.LZ4, 0, 2), atMaxTimestamp+4, 1)...)
	require.Zero(t, f.send(t, 0, 0, batches).ErrorCode)
	found, err := f.store.FindMaxTime(t.Context(), f.p)
	require.NoError(t, err)
	require.Equal(t, backend.Found{Offset: 7, Timestamp: 1002}, found)
}

func TestLogStartWaitsForGroupsToRejoin(t *testing.T) {
	f := open(t)
	f.readers.started = time.Now().Add(time.Hour)
	for group, c := range map[string]backend.CommittedOffset{"copied": {Offset: 2, LeaderEpoch: -1}, "own": {Offset: 4}} {
		require.NoError(t, f.store.CommitOffsets(t.Context(), group, []backend.Commit{{Partition: f.p, CommittedOffset: c}}))
	}
	require.Equal(t, mirror.ImportResult{LogStart: 4, End: 9}, f.send(t, 0, 8, mirror.AppendGap(nil, 0, 9)))
	f.readers.started = time.Now().Add(-rejoinTime)
	require.Equal(t, mirror.ImportResult{LogStart: 8, End: 9}, f.send(t, 9, 8, nil))
}

// Whatever is accepted can be read back in order, and a refusal changes nothing.
func FuzzBatches(f *testing.F) {
	for codec := record.None; codec <= record.Zstd; codec++ {
		f.Add(slices.Concat(mirror.AppendGap(nil, 0, 5), sparse(5, 3, codec, 0, 2), sparse(9, 0, codec, 0)), true)
	}
	target := open(f)
	f.Fuzz(func(t *testing.T, raw []byte, repair bool) {
		before := target.bounds(t).End
		raw = slices.Clone(raw)
		for b, rest, err := record.Parse(raw); err == nil; b, rest, err = record.Parse(rest) {
			if b.SetBaseOffset(b.BaseOffset + before); repair {
				recordtest.Seal(b.Bytes)
			}
		}
		got := target.send(t, before, before, raw)
		if got.ErrorCode != 0 {
			require.Contains(t, []int16{kerr.InvalidRecord.Code, kerr.CorruptMessage.Code}, got.ErrorCode)
			require.Equal(t, before, target.bounds(t).End)
			return
		}
		for next := before; next < got.End; {
			read, _, err := target.store.Read(t.Context(), backend.Read{Partition: target.p, Offset: next, AtLeastOne: true})
			require.NoError(t, err)
			b, _, err := record.Parse(read)
			require.NoError(t, err)
			require.True(t, b.ValidCRC())
			require.Equal(t, next, b.BaseOffset)
			next = b.LastOffset() + 1
		}
	})
}
