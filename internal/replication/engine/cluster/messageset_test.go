package cluster

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
)

func sealed(message []byte) []byte {
	binary.BigEndian.PutUint32(message[atLength:], uint32(len(message)-logPrefix))
	binary.BigEndian.PutUint32(message[logPrefix:], crc32.ChecksumIEEE(message[atMagic:]))
	return message
}

func lz4Frame(t testing.TB, plain []byte, options ...lz4.Option) []byte {
	var frame bytes.Buffer
	w := lz4.NewWriter(&frame)
	require.NoError(t, w.Apply(append(options, lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false))...))
	_, err := w.Write(plain)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return frame.Bytes()
}

// oldLZ4 returns the value "old" at offset 7, as Kafka 0.8 compressed it.
func oldLZ4(t testing.TB, change func(frame []byte)) []byte {
	frame := lz4Frame(t, sealed((&kmsg.MessageV0{Offset: 7, Value: []byte("old")}).AppendTo(nil)))
	require.Equal(t, []byte{0x60, 0x40, 0x82}, frame[4:7])
	frame[6] = 0x1a
	change(frame)
	return sealed((&kmsg.MessageV0{Offset: 7, Attributes: 3, Value: frame}).AppendTo(nil))
}

func readAll(t *testing.T, log []byte) (all []Record, err error) {
	err = newChunk(&kmsg.FetchResponseTopicPartition{RecordBatches: log}, 0, Committed).Each(t.Context(), func(r *Record) bool {
		all = append(all, *r)
		return true
	})
	return all, err
}

func TestLZ4OfFormat0(t *testing.T) {
	all, err := readAll(t, oldLZ4(t, func([]byte) {}))
	require.NoError(t, err)
	require.Equal(t, []Record{{Offset: 7, Timestamp: -1, Value: []byte("old"), Codec: record.LZ4}}, all)

	_, err = readAll(t, oldLZ4(t, func(frame []byte) { frame[0]++ }))
	require.ErrorContains(t, err, "message format 0")
	require.ErrorContains(t, err, "lz4")

	sized := lz4Frame(t, []byte("abc"), lz4.SizeOption(3))
	sized[14]++
	plain, err := messageDecompressor{}.Decompress(sized, 3)
	require.NoError(t, err)
	require.Equal(t, "abc", string(plain))
}

func TestLogAppendTimeOfFormat1(t *testing.T) {
	inner := sealed((&kmsg.MessageV1{Magic: 1, Timestamp: 11, Value: []byte("v1")}).AppendTo(nil))
	source := sealed((&kmsg.MessageV1{Offset: 5, Magic: 1, Attributes: 3 | logAppendTime, Timestamp: 99, Value: lz4Frame(t, inner)}).AppendTo(nil))
	all, err := readAll(t, source)
	require.NoError(t, err)
	require.Equal(t, []Record{{Offset: 5, Timestamp: 99, Value: []byte("v1"), Codec: record.LZ4}}, all)

	log, err := imported(t, newChunk(&kmsg.FetchResponseTopicPartition{RecordBatches: source}, 5, Committed), 1<<20)
	require.NoError(t, err)
	batch, _, err := record.Parse(log)
	require.NoError(t, err)
	require.True(t, batch.LogAppendTime(), "the copy keeps the timestamp type")
	require.EqualValues(t, 99, batch.MaxTimestamp)
}
