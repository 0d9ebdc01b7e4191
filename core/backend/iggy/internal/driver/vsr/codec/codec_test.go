package codec

import (
	"encoding/hex"
	"math"
	"os"
	"runtime"
	"strings"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
	"github.com/iggykafka/gateway/internal/test/alloctest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// pythonFrames returns the requests that the released client sent, by name.
func pythonFrames(t testing.TB) map[string][]byte { return readFrames(t, "testdata/python-0.9.0.txt") }

// readFrames reads a file with a name and hexadecimal bytes on each line.
func readFrames(t testing.TB, path string) map[string][]byte {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	frames := map[string][]byte{}
	for line := range strings.Lines(string(text)) {
		if name, digits, _ := strings.Cut(strings.TrimSpace(line), " "); name != "#" {
			frames[name], err = hex.DecodeString(digits)
			require.NoError(t, err)
		}
	}
	return frames
}

// sendPrefix is the length of what precedes the batch in a send to s/t.
const sendPrefix = frame.HeaderSize + 4 + 3 + 3 + 6 + 4

// asPolled turns a send to s/t into the response to a poll.
func asPolled(send []byte) []byte {
	return append(writer(nil).u32(0).u64(1).u32(le.Uint32(send[sendPrefix-4:])), send[sendPrefix:]...)
}

func TestRequestsMatchTheReleasedClient(t *testing.T) {
	python := pythonFrames(t)
	messages := []iggcon.IggyMessage{
		{Header: iggcon.MessageHeader{Id: iggcon.MessageID{1}}, Payload: []byte("one")},
		{Header: iggcon.MessageHeader{Id: iggcon.MessageID{2}}, Payload: []byte(strings.Repeat("x", 300)), UserHeaders: Options(nil).with("k", kindRaw, []byte("v"))},
	}
	// The client took the origin times from its clock.
	_, recorded, err := V09.decodeMessages(nil, asPolled(python["send"]))
	require.NoError(t, err)
	for i := range messages {
		messages[i].Header.OriginTimestamp = recorded[i].Header.OriginTimestamp
	}
	dirty := []byte(strings.Repeat("\xff", 4096))
	send, err := sendMessages(dirty, "s", "t", 2, messages)
	require.NoError(t, err)

	register := V09.Register(BindSecret{}, Credentials{Username: "iggy", Password: "iggy-secret"})
	register.Frame = []byte(strings.Replace(string(register.Frame),
		string(writer(nil).name(clientName).name(clientVersion)), string(writer(nil).name("rust-sdk").name("0.11.0")), 1))
	retention := func(o Options) Options { return o.Uint64(OptionMaxSize, 1<<30).Uint64(OptionExpiry, 3_600_000_000) }
	created := retention(Options(nil).Text("consumer_offset_durability", "replicated").Text(OptionDurability, Persisted))

	requests := map[string]Request{
		"register": register, "ping": Ping(), "get_stats": GetStats(), "describe_options": DescribeTopicOptions(),
		"get_user": GetUser("iggy"), "get_users": GetUsers(), "create_stream": CreateStream("s"), "get_stream": GetStream("s"),
		"create_topic": CreateTopic("s", "t", 3, created.Uint32(OptionSaveAfter, 1).Uint64(OptionSegmentSize, 1<<20)),
		"update_topic": V09.UpdateTopic("s", "t", retention(nil)), "get_topic": GetTopic("s", "t"), "get_topics": GetTopics("s"),
		"create_partitions": CreatePartitions("s", "t", 2), "delete_topic": DeleteTopic("s", "t"),
		"send": send, "poll": Poll("s", "t", 2, iggcon.OffsetPollingStrategy(7), 100),
	}
	require.Len(t, python, len(requests))
	for name, r := range requests {
		want := python[name]
		// An optional checksum detects reused request numbers, and the driver never reuses one.
		clear(want[144:160])
		frame.Seal(r.Frame, r.Command, frame.Sender{Client: [16]byte(want[128:]), Number: le.Uint64(want[168:]), Session: le.Uint64(want[184:])})
		require.Equal(t, want, r.Frame, name)
	}
}

func TestSendRejectsWhatTheServerWouldDrop(t *testing.T) {
	_, err := sendMessages(nil, "s", "t", 0, nil)
	require.ErrorIs(t, err, ierror.ErrInvalidMessagesCount)
	payload := make([]byte, 1<<20)
	messages := make([]iggcon.IggyMessage, 64)
	for i := range messages {
		messages[i].Payload = payload
	}
	_, err = sendMessages(nil, "s", "t", 0, messages)
	require.ErrorIs(t, err, ierror.ErrTooBigMessagePayload)
}

// daily returns messages whose times do not fit the window of one batch.
func daily(n int) []iggcon.IggyMessage {
	messages := make([]iggcon.IggyMessage, n)
	for i := range messages {
		messages[i].Header.OriginTimestamp = uint64(i+1) * 86_400_000_000
		messages[i].Payload, messages[i].UserHeaders = make([]byte, 100), Options(nil).with("k", kindRaw, []byte("v"))
	}
	return messages
}

func TestSendAndPollAllocations(t *testing.T) {
	alloctest.Constant(t, func(n int) func() {
		messages := daily(n)
		var request Request
		var polled []iggcon.IggyMessage
		return func() {
			request, _ = sendMessages(request.Frame, "s", "t", 0, messages)
			_, polled, _ = V09.decodeMessages(polled, asPolled(request.Frame))
			require.True(t, len(polled) == n)
		}
	})
}

// The writer epoch counts only as the last user header.
func TestTimestampHeaderComesFirst(t *testing.T) {
	messages := daily(3)
	request, err := sendMessages(nil, "s", "t", 0, messages)
	require.NoError(t, err)
	_, polled, err := V09.decodeMessages(nil, asPolled(request.Frame))
	require.NoError(t, err)
	require.EqualValues(t, append(Options(nil).with(timestampHeader, byte(iggcon.Int64), le.AppendUint64(nil, 86400000)), messages[0].UserHeaders...), polled[0].UserHeaders)
}

func TestDecodePolledOverwritesEarlierMessages(t *testing.T) {
	body := asPolled(pythonFrames(t)["send"])
	_, want, err := V09.decodeMessages(nil, body)
	require.NoError(t, err)
	_, got, err := V09.decodeMessages(daily(5), body)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestStatusErrorKeepsTheCode(t *testing.T) {
	require.NoError(t, StatusError(0))
	for _, code := range []uint32{1, 41, 58, 2021, math.MaxInt32} {
		var rejected ierror.IggyError
		require.ErrorAs(t, StatusError(code), &rejected)
		require.EqualValues(t, code, rejected.Code())
	}
}

func TestTruncatedPollResponseIsMalformed(t *testing.T) {
	body := asPolled(pythonFrames(t)["send"])
	for n := range len(body) {
		_, _, err := V09.decodeMessages(nil, body[:n])
		require.ErrorIs(t, err, ErrMalformed, "%d bytes", n)
	}
}

func errorOf[T any](decode func([]byte) (T, error)) func([]byte) error {
	return func(b []byte) error {
		_, err := decode(b)
		return err
	}
}

// FuzzDecoders checks that no body makes a decoder panic, return another error than
// ErrMalformed, or allocate much more than the body's size.
func FuzzDecoders(f *testing.F) {
	decoders := []func([]byte) error{
		errorOf(DecodeSession), errorOf(DecodeMe), errorOf(DecodeOwnUserID), errorOf(DecodeClients), errorOf(DecodeAuthenticatedClients),
		errorOf(DecodeStats), errorOf(DecodeStream),
		errorOf(DecodeStreamNames08), errorOf(DecodeTopics08), errorOf(DecodeTopic08), errorOf(DecodeUser08), errorOf(DecodeUsers08),
		errorOf(DecodeRoute), errorOf(DecodeWaited), errorOf(PolledIncarnation), errorOf(DecodeTokens),
		func(b []byte) error { _, _, err := DecodeSent(b); return err },
		func(b []byte) error { _, _, err := Result(b); return err },
	}
	for _, d := range []Dialect{V09, V010} {
		decoders = append(decoders, errorOf(d.DecodeUser), errorOf(d.DecodeUsers), errorOf(d.DecodeOptionKeys), errorOf(d.DecodeTopics),
			errorOf(d.DecodeTopic), errorOf(d.DecodeMembers), func(b []byte) error { _, _, err := d.decodeMessages(nil, b); return err })
	}
	for _, response := range readFrames(f, responsesFile) {
		f.Add(response[frame.HeaderSize:])
	}
	options := Options(nil).Uint64(OptionSegmentSize, 1<<20).True(OptionFsync)
	topic := append(writer(make([]byte, 49)).name("t").u32(uint32(len(options))), options...).u32(0)
	user := append(writer(make([]byte, 13)).name("u").u32(0).u8(1).u32(60), strings.Repeat("\x01", 58)+"\x00\x00"...)
	for _, seed := range [][]byte{nil, asPolled(pythonFrames(f)["send"]), topic, append(writer(nil).u32(1), topic...), user, []byte(strings.Repeat("\xff", 300))} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for _, decode := range decoders {
			if err := decode(body); err != nil {
				require.ErrorIs(t, err, ErrMalformed)
			}
		}
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(1<<20+64*len(body)))
	})
}
