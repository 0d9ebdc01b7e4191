package mirror_test

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func parse(t *testing.T, raw []byte) record.Batch {
	b, _, err := record.Parse(raw)
	require.NoError(t, err)
	return b
}

func TestAppendBatchRemovesTheProducer(t *testing.T) {
	var build record.Builder
	build.Begin(nil, record.Start{BaseOffset: 40, BaseTimestamp: 1000, Codec: record.Gzip})
	build.Add(&record.Record{OffsetDelta: 2, TimestampDelta: 5, Value: []byte("v")})
	source := parse(t, build.Finish(4))
	source.Attributes |= 0x10 // transactional
	source.SetProducer(7, 1, 3)
	source.SetLeaderEpoch(9)
	before := slices.Clone(source.Bytes)

	out, err := mirror.AppendBatch([]byte("x"), source)
	require.NoError(t, err)
	require.Equal(t, before, source.Bytes)
	copied := parse(t, out[1:])
	newest, err := record.CheckCopied(t.Context(), copied, math.MaxInt32)
	require.NoError(t, err)
	require.EqualValues(t, 1005, newest)
	require.Zero(t, copied.LeaderEpoch)
	require.EqualValues(t, 44, copied.LastOffset())
	require.Equal(t, before[record.HeaderSize:], copied.Bytes[record.HeaderSize:])

	source.Bytes[len(source.Bytes)-1]++
	_, err = mirror.AppendBatch(nil, source)
	require.ErrorIs(t, err, record.ErrCorrupt)
	_, err = mirror.AppendBatch(nil, parse(t, record.Marker{ProducerID: 7}.AppendBatch(nil, 45, 1000)))
	require.ErrorIs(t, err, record.ErrInvalid)
}

func TestAppendGapCoversEveryOffset(t *testing.T) {
	for size, batches := range map[int64]int{0: 0, 1: 1, 1 << 31: 1, 1<<31 + 1: 2, 5_000_000_000: 3} {
		raw, next := mirror.AppendGap(nil, 10, 10+size), int64(10)
		require.Len(t, raw, batches*record.HeaderSize)
		for one := range slices.Chunk(raw, record.HeaderSize) {
			b := parse(t, one)
			_, err := record.CheckCopied(t.Context(), b, 0)
			require.NoError(t, err)
			require.Equal(t, next, b.BaseOffset)
			next = b.LastOffset() + 1
		}
		require.Equal(t, 10+size, next)
	}
}

func TestMessagesRoundTrip(t *testing.T) {
	req := &mirror.ImportRequest{Partitions: []mirror.Import{{TopicID: [16]byte{1}, Partition: 2, Source: "s", ExpectedEnd: 3, LogStart: 4, SourceEpoch: 6, Batches: []byte{5}}}, Probes: []string{"t"}}
	var gotReq mirror.ImportRequest
	require.NoError(t, gotReq.ReadFrom(req.AppendTo(nil)))
	require.Equal(t, req, &gotReq)
	req.Version, req.Partitions[0].Backdate = 1, true
	gotReq = mirror.ImportRequest{Version: 1}
	require.NoError(t, gotReq.ReadFrom(req.AppendTo(nil)))
	require.Equal(t, req, &gotReq)

	resp := &mirror.ImportResponse{ThrottleMillis: 1, Partitions: []mirror.ImportResult{{ErrorCode: 2, ErrorMessage: new("m"), LogStart: 3, End: 4}}}
	var gotResp mirror.ImportResponse
	require.NoError(t, gotResp.ReadFrom(resp.AppendTo(nil)))
	require.Equal(t, resp, &gotResp)

	commit := kmsg.OffsetCommitRequest{Version: 8, Topics: make([]kmsg.OffsetCommitRequestTopic, 2)}
	mirror.Mark(&commit.Topics[1].UnknownTags, "s")
	gotCommit := kmsg.OffsetCommitRequest{Version: 8}
	require.NoError(t, gotCommit.ReadFrom(commit.AppendTo(nil)))
	require.Empty(t, topicadmin.MirrorSource(&gotCommit.Topics[0].UnknownTags))
	require.Equal(t, "s", topicadmin.MirrorSource(&gotCommit.Topics[1].UnknownTags))
}
