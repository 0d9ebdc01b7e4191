package message

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWriterEpoch(t *testing.T) {
	t.Parallel()
	// A header value that ends like a writer header of journal 0 and epoch 0.
	lookalike := bytes.Clone(blankWriter)
	records := []Record{
		{Timestamp: 1, Value: []byte("plain")},
		{Timestamp: 2, Value: []byte("plain too")},
		{Timestamp: 3, Key: []byte("k")},
		{Timestamp: 4, Key: []byte{}, Value: []byte("envelope")},
		{Timestamp: 5, Value: []byte("v"), Headers: []Header{{[]byte("h"), lookalike}}},
	}
	var messages []Message
	for i := range records {
		m, err := Encode(&records[i], RandomID())
		require.NoError(t, err)
		messages = append(messages, m)
	}
	for i, m := range WithWriterEpoch(messages, Writer{Journal: 3, Epoch: 7}) {
		require.False(t, WrittenBefore(&messages[i], Writer{Epoch: 100}), "message %d has no epoch", i)
		require.Equal(t, messages[i].UserHeaders, WithoutWriterEpoch(&messages[i]))

		require.False(t, WrittenBefore(&m, Writer{Journal: 3, Epoch: 7}))
		require.True(t, WrittenBefore(&m, Writer{Journal: 3, Epoch: 8}))
		require.False(t, WrittenBefore(&m, Writer{Journal: 4, Epoch: 8}), "another deployment wrote it")
		require.Equal(t, messages[i].UserHeaders, WithoutWriterEpoch(&m))
		require.Len(t, m.UserHeaders, int(m.Header.UserHeaderLength))
		var got Record
		require.NoError(t, Decode(&m, &got))
		require.Equal(t, records[i], got)
	}

	native := Message{UserHeaders: lookalike}
	require.False(t, WrittenBefore(&native, Writer{Epoch: 100}), "a native client may use any header name")
}

func TestWriterEpochWithoutJournal(t *testing.T) {
	t.Parallel()
	m := Message{UserHeaders: appendOwnHeader(bytes.Clone(plainBlock), headerWriter, "\x07\x00\x00\x00\x00\x00\x00\x00")}
	require.False(t, WrittenBefore(&m, Writer{Journal: 3, Epoch: 7}))
	require.True(t, WrittenBefore(&m, Writer{Journal: 3, Epoch: 8}))
	require.Equal(t, plainBlock, WithoutWriterEpoch(&m))
}

func TestWriterEpochHidesOnlySendsToItsPartition(t *testing.T) {
	t.Parallel()
	here := Partition{Topic: [16]byte{1, 2, 3, 4}, Index: 1}
	recreated := Partition{Topic: [16]byte{5, 6, 7, 8}, Index: 1}
	neighbor := Partition{Topic: here.Topic, Index: 2}
	sent := func(p Partition) Message {
		m := Message{UserHeaders: plainBlock}
		m.Header.Id = NewID(5, 0, 9, true)
		return WithWriterEpoch([]Message{m}, Writer{Journal: 3, Epoch: 7, Partition: p})[0]
	}
	isLate := func(m Message, in Partition) bool {
		w := Writer{Journal: 3, Epoch: 8, Partition: in}
		require.NotEqual(t, IsCopy(&m, w), WrittenBefore(&m, w))
		return WrittenBefore(&m, w)
	}
	m := sent(here)
	require.True(t, isLate(m, here))
	require.False(t, isLate(m, neighbor))
	require.False(t, isLate(m, recreated))
	require.False(t, IsCopy(&m, Writer{Journal: 4, Partition: neighbor}), "another deployment has its own topic IDs")

	sorted := m // as a client does that keeps user headers in a sorted map
	sorted.UserHeaders = slices.Concat(m.UserHeaders[len(plainBlock):][:destinationSize], plainBlock, m.UserHeaders[len(m.UserHeaders)-epochSize:])
	require.False(t, isLate(sorted, neighbor))

	m.Header.Id = ID{5: 1}
	require.False(t, isLate(m, here), "a copy with a new ID")

	byName := sent(Partition{Topic: here.Topic, Index: 1, ByName: true})
	require.True(t, isLate(byName, here))
	require.True(t, isLate(byName, recreated), "an older server delivers it to a new topic of the same name")
	require.False(t, isLate(byName, neighbor))
}

// An earlier version names no partition. Its late writes must stay hidden after an upgrade.
func TestWriterEpochWithoutDestination(t *testing.T) {
	t.Parallel()
	const epochAndJournal = "\x07\x00\x00\x00\x00\x00\x00\x00" + "\x03\x00\x00\x00\x00\x00\x00\x00"
	lookalike := appendOwnHeader(bytes.Clone(plainBlock), headerKey, string(blankWriter[:destinationSize]))
	for _, block := range [][]byte{plainBlock, lookalike} {
		m := Message{UserHeaders: appendOwnHeader(bytes.Clone(block), headerWriter, epochAndJournal)}
		require.True(t, WrittenBefore(&m, Writer{Journal: 3, Epoch: 8, Partition: Partition{Index: 5}}))
		require.Equal(t, block, WithoutWriterEpoch(&m))
	}
}

// A record whose headers leave no room for the epoch goes into an envelope.
func TestWriterEpochFitsTheHeaderLimit(t *testing.T) {
	t.Parallel()
	e := encoder{reserved: writerSize}
	for size := MaxUserHeaders - writerSize - 1; size <= MaxUserHeaders; size++ {
		r := Record{Timestamp: 1, Value: []byte("v")}
		for left := size - len(plainBlock); left > 0; {
			name := fmt.Sprintf("%04d", len(r.Headers))
			overhead, value := entrySize(len(headerPrefix)+len(name), 0), 100
			if left-overhead <= maxField {
				value = left - overhead
			}
			r.Headers = append(r.Headers, Header{[]byte(name), make([]byte, value)})
			left -= overhead + value
		}
		m, err := e.encodeRecord(&r, RandomID())
		require.NoError(t, err)
		m = WithWriterEpoch([]Message{m}, Writer{Epoch: 1})[0]
		require.LessOrEqual(t, len(m.UserHeaders), MaxUserHeaders)
		require.Equal(t, size+writerSize <= MaxUserHeaders, string(m.Payload) == "v", "size %d", size)
	}
}

func FuzzWrittenBefore(f *testing.F) {
	f.Add(plainBlock)
	f.Add(WithWriterEpoch([]Message{{UserHeaders: plainBlock}}, Writer{Epoch: 1})[0].UserHeaders)
	f.Fuzz(func(t *testing.T, block []byte) {
		m := Message{UserHeaders: block}
		if WrittenBefore(&m, Writer{Epoch: 2}) {
			require.Contains(t, []int{writerSize, writerSize - 8, epochSize, epochSize - 8}, len(block)-len(WithoutWriterEpoch(&m)))
		}
	})
}
