package message

import (
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// logOf converts batches to messages with consecutive offsets.
func logOf(t testing.TB, batches ...record.Batch) (log []Message) {
	for _, b := range batches {
		var err error
		log, err = FromBatch(t.Context(), log, b, Limits{MaxRecordBytes: math.MaxInt32, MaxBytes: math.MaxInt64})
		require.NoError(t, err)
	}
	for i := range log {
		log[i].Header.Offset = uint64(i)
	}
	return log
}

func inTransaction(t testing.TB, id int64, epoch int16, sequence int32, values ...string) record.Batch {
	return recordtest.Values(values...).From(id, epoch, sequence).Transactional().Batch(t)
}

// These bytes are stored data, and native readers depend on them.
func TestTransactionHeaders(t *testing.T) {
	t.Parallel()
	log := logOf(t, inTransaction(t, 0x107, 2, 0, "a"),
		record.Marker{ProducerID: 0x107, ProducerEpoch: 3, CoordinatorEpoch: 9, Commit: true}.Batch(5),
		record.Marker{ProducerID: 0x107, ProducerEpoch: 3}.Batch(5),
		recordtest.Values("b").From(0x107, 3, 0).Batch(t))
	var got []string
	for _, m := range log {
		line := "payload=" + hex.EncodeToString(m.Payload)
		for block := m.UserHeaders; len(block) > 0; {
			var e entry
			e, block, _ = cutEntry(block)
			line += fmt.Sprintf(" %s=%q", e.key, e.value)
		}
		got = append(got, line)
	}
	require.Equal(t, []string{
		`payload=61 kafka.v="\x01" kafka.txn="record" kafka.producer="\a\x01\x00\x00\x00\x00\x00\x00\x02\x00"`,
		`payload=09000000 kafka.v="\x01" kafka.txn="commit" kafka.producer="\a\x01\x00\x00\x00\x00\x00\x00\x03\x00"`,
		`payload=00000000 kafka.v="\x01" kafka.txn="abort" kafka.producer="\a\x01\x00\x00\x00\x00\x00\x00\x03\x00"`,
		`payload=62 kafka.v="\x01"`,
	}, got)
}

func TestRebuiltBatchesKeepTransactionsApart(t *testing.T) {
	t.Parallel()
	enveloped := recordtest.New(recordtest.Record{Key: []byte(strings.Repeat("k", 300))}).From(7, 0, 2).Transactional().Batch(t)
	log := logOf(t,
		inTransaction(t, 6, 0, 0, "lost 0"), inTransaction(t, 7, 0, 0, "1", "2"), enveloped, inTransaction(t, 8, 0, 5, "4"),
		record.Marker{ProducerID: 8}.Batch(5), inTransaction(t, 8, 0, 6, "6"), inTransaction(t, 8, 1, 0, "7", "unreadable 8"),
		recordtest.Values("9", "lost 10").Batch(t), record.Marker{ProducerID: 7, CoordinatorEpoch: 4, Commit: true}.Batch(5), recordtest.Values("12").Batch(t))
	log[8].UserHeaders = []byte{1}
	log = slices.DeleteFunc(log, func(m Message) bool { return slices.Contains([]uint64{0, 5, 10}, m.Header.Offset) })
	want := []string{
		"1-3 producer 7/0 sequence 0", "4-4 producer 8/0 sequence 5", "6-6 producer 8/0 sequence 6", "7-7 producer 8/1 sequence 0",
		"8-9 plain", "11-11 marker {7 0 4 true}", "12-12 plain",
	}
	for _, codec := range []record.Codec{record.None, record.Zstd} {
		batcher := Batcher{Codec: codec}
		out, _ := batcher.Append(nil, log, Want{MaxBytes: 1 << 20})
		var got []string
		for rest := out; len(rest) > 0; {
			b, next, err := record.Parse(rest)
			require.NoError(t, err)
			kind := "plain"
			if m, ok := b.Marker(); ok {
				kind = fmt.Sprint("marker ", m)
			} else if b.Transactional() {
				kind = fmt.Sprintf("producer %d/%d sequence %d", b.ProducerID, b.ProducerEpoch, b.BaseSequence)
			}
			got, rest = append(got, fmt.Sprintf("%d-%d %s", b.BaseOffset, b.LastOffset(), kind)), next
		}
		require.Equal(t, want, got)
		for limit := range len(out) {
			part, _ := batcher.Append(nil, log, Want{MaxBytes: limit})
			require.LessOrEqual(t, len(part), limit)
		}
	}
}

// FuzzTransactional checks that the transaction index and consumers agree about a message.
func FuzzTransactional(f *testing.F) {
	for _, m := range logOf(f, inTransaction(f, 7, 0, 0, "a"), record.Marker{ProducerID: 7}.Batch(5), recordtest.Values("b").Batch(f)) {
		f.Add(m.UserHeaders, m.Payload)
		f.Add(m.UserHeaders[len(plainBlock):], m.Payload)
		f.Add(m.UserHeaders, []byte("not the payload of a marker"))
		f.Add(m.UserHeaders[:len(m.UserHeaders)-1], m.Payload)
	}
	f.Fuzz(func(t *testing.T, headers, payload []byte) {
		m := Message{UserHeaders: headers, Payload: payload}
		indexed, ok := Transactional(&m)
		out, _ := new(Batcher).Append(nil, []Message{m}, Want{AtLeastOne: true})
		if len(out) == 0 {
			return
		}
		served, _, err := record.Parse(out)
		require.NoError(t, err)
		require.Equal(t, served.Transactional(), ok)
		if ok {
			require.Equal(t, []any{served.Attributes, served.ProducerID, served.ProducerEpoch}, []any{indexed.Attributes, indexed.ProducerID, indexed.ProducerEpoch})
		}
	})
}
