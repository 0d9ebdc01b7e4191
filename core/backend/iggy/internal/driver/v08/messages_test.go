package v08

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/test/alloctest"
)

func encodeSend(b []byte, runs ...*driver.Run) []byte {
	frame, payload := sendFrame(b, driver.Topic{Stream: "s", Name: "t"}, 5, runs)
	return append(frame, slices.Concat(payload...)...)
}

// Neither reused memory nor the division into runs changes a request.
func TestSendIsTheSameInAnyRuns(t *testing.T) {
	t.Parallel()
	messages := []iggcon.IggyMessage{{Payload: []byte("p")}, {Payload: []byte("abc"), UserHeaders: []byte("uh")}}
	want := encodeSend(nil, driver.Encode(Layout{}, messages))
	dirty := driver.NewRun(Layout{})
	dirty.Bytes = bytes.Repeat([]byte{0xff}, 1000)[:0]
	dirty.Append(&messages[0])
	require.Equal(t, want, encodeSend(bytes.Repeat([]byte{0xff}, 1000), dirty, driver.NewRun(Layout{}), driver.Encode(Layout{}, messages[1:])))
}

// decodePolled reuses the memory of into.
func decodePolled(into []iggcon.IggyMessage, body []byte) (driver.Polled, error) {
	return parsePolled(into, body)
}

// The names that requests take are those that the SDK takes.
func TestValidNames(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 1, 255, 256} {
		name := strings.Repeat("n", n)
		_, err := iggcon.NewIdentifier(name)
		require.Equal(t, err, checkNames(name, "t"))
		require.Equal(t, err, checkNames("s", name))
	}
}

// polledReply is what a server answers to a poll.
func polledReply(current uint64, count uint32, messages ...iggcon.IggyMessage) []byte {
	b := binary.LittleEndian.AppendUint32(nil, 3)
	b = binary.LittleEndian.AppendUint64(b, current)
	b = binary.LittleEndian.AppendUint32(b, count)
	for i := range messages {
		b = Layout{}.Append(b, &messages[i])
	}
	return b
}

func TestDecodePolled(t *testing.T) {
	t.Parallel()
	message := func(payload, headers string) iggcon.IggyMessage {
		m := iggcon.IggyMessage{
			Header: iggcon.MessageHeader{
				Checksum: 1, Id: iggcon.MessageID{2}, Offset: 3, Timestamp: 4, OriginTimestamp: 5, Reserved: 6,
				PayloadLength: uint32(len(payload)), UserHeaderLength: uint32(len(headers)),
			},
			Payload: []byte(payload),
		}
		if headers != "" {
			m.UserHeaders = []byte(headers)
		}
		return m
	}
	all := []iggcon.IggyMessage{message("abc", "hh"), message("d", ""), message("", "")}
	got, err := decodePolled(nil, polledReply(9, 3, all...))
	require.NoError(t, err)
	require.Equal(t, driver.Polled{Current: 9, Messages: all}, got, "a last message without payload comes, too")
	got, err = decodePolled(nil, polledReply(9, 1, all...))
	require.NoError(t, err)
	require.Len(t, got.Messages, 3, "more than announced, as after a torn offset")

	_, err = decodePolled(nil, polledReply(9, 4, all...))
	require.ErrorIs(t, err, driver.ErrBadReply, "less than announced")
	whole := polledReply(9, 3, all...)
	for n := range len(whole) {
		_, err := decodePolled(nil, whole[:n])
		require.ErrorIsf(t, err, driver.ErrBadReply, "%d of %d bytes", n, len(whole))
	}
	lying := message("abc", "")
	b := polledReply(1, 1, lying)
	binary.LittleEndian.PutUint32(b[polledHead+52:], 1<<32-1)
	_, err = decodePolled(nil, b)
	require.ErrorIs(t, err, driver.ErrBadReply)
}

func TestSendAndPollAllocations(t *testing.T) {
	alloctest.Constant(t, func(n int) func() {
		messages := slices.Repeat([]iggcon.IggyMessage{{Payload: make([]byte, 100), UserHeaders: make([]byte, 40)}}, n)
		reply := polledReply(9, uint32(n), messages...)
		var request []byte
		run := driver.NewRun(Layout{})
		var polled driver.Polled
		return func() {
			run.Bytes, run.Entries = run.Bytes[:0], run.Entries[:0]
			for i := range messages {
				run.Append(&messages[i])
			}
			request, _ = sendFrame(request, driver.Topic{Stream: "s", Name: "t"}, 0, []*driver.Run{run})
			polled, _ = decodePolled(polled.Messages, reply)
			require.True(t, len(polled.Messages) == n)
		}
	})
}

// Whatever a server sends costs no more than what came, and no panic.
func TestDecodePolledAnything(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		body := rapid.SliceOfN(rapid.Byte(), 0, 300).Draw(t, "body")
		if p, err := decodePolled(nil, body); err == nil {
			require.LessOrEqual(t, cap(p.Messages), len(body)/messageHead+1)
		}
	})
}

func FuzzDecodePolled(f *testing.F) {
	f.Add(polledReply(1, 1, iggcon.IggyMessage{Payload: []byte("x")}))
	f.Fuzz(func(t *testing.T, body []byte) {
		p, err := decodePolled(nil, body)
		if err != nil {
			require.ErrorIs(t, err, driver.ErrBadReply)
			return
		}
		require.LessOrEqual(t, len(p.Messages), len(body)/messageHead)
	})
}
