package message

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// These are version 2 of a message, as doc.go specifies it. They must stay readable.
const (
	storedBatchHeaders = "02070000006b61666b612e76" + "0101000000" + "02" + // kafka.v
		"02070000006b61666b612e70" + "0110000000" + "0700000000000000" + "ff67e5cf8b010000" + // kafka.p
		"02070000006b61666b612e77" + "0110000000" + "0200000001000000" + "0900000000000000" // kafka.w
	// storedDestination precedes kafka.w, except in the messages of earlier versions.
	storedDestination  = "02070000006b61666b612e64" + "0104000000" + "07000000"             // kafka.d
	storedBatchPayload = "000000012a05f200" + "00000041" + "00000004" + "02" + "5bfbae79" + // base offset, length, leader epoch, magic, CRC
		"0000" + "00000001" + "0000018bcfe56800" + "0000018bcfe56800" + // attributes, last offset delta, timestamps
		"0000000000000003" + "0001" + "0000000a" + // producer id, epoch, sequence
		"00000002" + "0e00000001026100" + "0e00000201026200" // two records
)

var storedBatchMark = Mark{Position: 7, Offset: 5_000_000_000, MaxTime: recordtest.Time - 1}

func storedBatch(t testing.TB) Message {
	headers, err := hex.DecodeString(storedBatchHeaders)
	require.NoError(t, err)
	payload, err := hex.DecodeString(storedBatchPayload)
	require.NoError(t, err)
	m := Message{Payload: payload, UserHeaders: headers}
	m.Header.Offset = uint64(storedBatchMark.Position)
	return m
}

func TestStoredBatch(t *testing.T) {
	t.Parallel()
	written, err := WrapBatch(recordtest.Values("a", "b").From(3, 1, 10).Bytes(), true)
	require.NoError(t, err)
	_, _, placed := UnwrapBatch(&written)
	require.False(t, placed)
	PlaceBatch(&written, storedBatchMark, &record.Batch{LeaderEpoch: 4})
	Writer{Journal: 9, Epoch: 1<<32 + 2, Partition: Partition{Topic: [16]byte{4}, Index: 3}}.Stamp(written.UserHeaders, ID{})
	at := len(storedBatchHeaders) - 2*epochSize
	require.Equal(t, storedBatchHeaders[:at]+storedDestination+storedBatchHeaders[at:], hex.EncodeToString(written.UserHeaders))
	require.Equal(t, storedBatchPayload, hex.EncodeToString(written.Payload))

	m := storedBatch(t)
	b, before, ok := CountedBatch(&m)
	require.True(t, ok && b.ValidCRC())
	require.Equal(t, storedBatchMark, before)
	require.Equal(t, Mark{Position: 8, Offset: 5_000_000_002, MaxTime: recordtest.Time}, before.After(&b))
	require.True(t, WrittenBefore(&m, Writer{Journal: 9, Epoch: 2 << 32}), "fences apply")
	require.ErrorIs(t, Decode(&m, new(Record)), ErrUnreadable, "it is never taken for a record")
}

func TestOtherMessagesAreNoBatches(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*Message){
		"displaced":       func(m *Message) { m.Header.Offset++ },
		"no headers":      func(m *Message) { m.UserHeaders = nil },
		"no place":        func(m *Message) { m.UserHeaders = m.UserHeaders[:len(plainBlock)] },
		"broken headers":  func(m *Message) { m.UserHeaders = m.UserHeaders[:len(m.UserHeaders)-1] },
		"another version": func(m *Message) { m.UserHeaders[len(plainBlock)-1]++ },
		"short payload":   func(m *Message) { m.Payload = m.Payload[:len(m.Payload)-1] },
		"two batches":     func(m *Message) { m.Payload = bytes.Repeat(m.Payload, 2) },
		"negative offset": func(m *Message) { m.Payload[0] = 0x80 },
		"last offset":     func(m *Message) { copy(m.Payload, "\x7f\xff\xff\xff\xff\xff\xff\xfe") },
	} {
		m := storedBatch(t)
		change(&m)
		require.False(t, IsBatch(&m), name)
	}
	_, err := WrapBatch(make([]byte, MaxPayload+1), false)
	require.ErrorIs(t, err, ErrTooLarge)
}

func FuzzUnwrapBatch(f *testing.F) {
	m := storedBatch(f)
	f.Add(m.UserHeaders, m.Payload)
	f.Fuzz(func(t *testing.T, headers, payload []byte) {
		b, before, ok := UnwrapBatch(&Message{UserHeaders: headers, Payload: payload})
		if ok {
			after := before.After(&b)
			require.Equal(t, payload, b.Bytes)
			require.True(t, before.Position >= 0 && 0 <= before.Offset && before.Offset < after.Offset && before.MaxTime <= after.MaxTime)
		}
	})
}
