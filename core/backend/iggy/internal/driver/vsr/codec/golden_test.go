package codec

import (
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

// The program in testdata/golden checks protocol 0.12.2 against Apache's own crate. Its README
// says how the three files are made.
const (
	requestsFile  = "testdata/golden/requests.txt"
	acceptedFile  = "testdata/golden/accepted.txt"
	responsesFile = "testdata/golden/responses.txt"
)

var rewrite = flag.Bool("rewrite", false, "write the requests for the Rust program")

func goldenRequests(t *testing.T) map[string]Request {
	secret := BindSecret([]byte(strings.Repeat("\x05", 32)))
	send, err := sendMessages(nil, "s", "t", 2, []iggcon.IggyMessage{
		{Header: iggcon.MessageHeader{Id: iggcon.MessageID{1}, OriginTimestamp: 1000}, Payload: []byte("one")},
		{Header: iggcon.MessageHeader{Id: iggcon.MessageID{2}, OriginTimestamp: 1500}, Payload: []byte("two"), UserHeaders: Options(nil).with("k", kindRaw, []byte("v"))},
	})
	require.NoError(t, err)
	retention := Options(nil).Uint64(OptionExpiry, 3_600_000_000).Uint64(OptionMaxSize, 1<<30)
	created := slices.Clone(retention).Uint64(OptionSegmentSize, 1<<20).Uint32(OptionSaveAfter, 1).Text(OptionDurability, Persisted).Uint32(OptionReplicas, 2)
	return map[string]Request{
		"register":       V010.Register(secret, Credentials{Username: "iggy", Password: "secret"}),
		"register_token": V010.Register(secret, Credentials{Token: "token"}),
		"bind":           Bind(goldenSender, secret), "logout": Logout(), "ping": Ping(),
		"get_stats": GetStats(), "get_cluster": GetClusterMetadata(), "describe_options": DescribeTopicOptions(),
		"get_me": GetMe(), "get_clients": GetClients(), "get_user": GetUser("iggy"), "get_users": GetUsers(), "delete_token": DeleteToken("barrier"),
		"create_stream": CreateStream("s"), "get_stream": GetStream("s"), "delete_stream": DeleteStream("s"),
		"create_topic": CreateTopic("s", "t", 3, created), "update_topic": V010.UpdateTopic("s", "t", retention),
		"get_topic": GetTopic("s", "t"), "get_topics": GetTopics("s"), "delete_topic": DeleteTopic("s", "t"),
		"create_partitions": CreatePartitions("s", "t", 2), "delete_segments": DeleteSegments("s", "t", 2, 4),
		"get_route": GetRoute("s", "t", 2), "send": send,
		"poll": Poll("s", "t", 2, iggcon.OffsetPollingStrategy(7), 100), "poll_first": Poll("s", "t", 2, iggcon.FirstPollingStrategy(), 1),
		"poll_last": Poll("s", "t", 2, iggcon.LastPollingStrategy(), 1), "poll_time": Poll("s", "t", 2, iggcon.TimestampPollingStrategy(9), 1),
		"poll_limited": LimitedPoll("s", "t", 2, iggcon.OffsetPollingStrategy(7), 100, 8<<20),
		"create_group": CreateConsumerGroup("s", "t", "barrier"), "delete_offset": DeleteConsumerOffset("barrier", "s", "t", 2),
		"store_offset": StoreExternalOffset("barrier", "s", "t", 2, 0),
		"store_pin":    StoreConsumerOffset("pin", "s", "t", 2, 7), "get_pin": GetConsumerOffset("pin", "s", "t", 2),
		"get_group_offset": GetGroupOffset("g", "s", "t", 2), "get_external_offset": GetExternalOffset("g", "s", "t", 2),
		"get_groups": GetGroups("s", "t"), "get_streams": GetStreams(), "get_tokens": GetTokens(),
		"create_encrypted_stream": CreateEncryptedStream("s", [StreamKeySize]byte{6}),
		"wait":                    Wait("s", "t", []WaitTarget{{0, 7, 41}, {2, 9, 42}}, 5*time.Second),
	}
}

var (
	goldenSender  = frame.Sender{Client: [16]byte{3}, Session: 11, Number: 12}
	goldenContext = frame.Context{Incarnation: 42, MetadataOp: 50}
)

func TestApacheCrateAcceptsEveryRequest(t *testing.T) {
	frames := map[string][]byte{}
	for name, r := range goldenRequests(t) {
		r, from := V010.Stamp(r), goldenSender
		if r.Command.Stamp != [16]byte{} {
			r.Command.Stamp = [16]byte{9}
		}
		if r.Command.Operation >= opSend || r.Command.Code == codePoll || r.Command.Code == codeLimitedPoll {
			r.Command.Context = goldenContext
		}
		if r.Command.Operation == frame.Register {
			from.Session, from.Number = 0, 0
		}
		frame.Seal(r.Frame, r.Command, from)
		frames[name] = r.Frame
	}
	if *rewrite {
		var text []byte
		for _, name := range slices.Sorted(maps.Keys(frames)) {
			text = fmt.Appendf(text, "%s %x\n", name, frames[name])
		}
		require.NoError(t, os.WriteFile(requestsFile, text, 0o600))
		return
	}
	require.Equal(t, readFrames(t, acceptedFile), frames)
}

// decodes checks a decoder against a response, and against every shorter one.
func decodes[T any](t *testing.T, body []byte, decode func([]byte) (T, error), want T) {
	t.Helper()
	got, err := decode(body)
	require.NoError(t, err)
	require.Equal(t, want, got)
	for n := range len(body) {
		if _, err := decode(body[:n]); err != nil {
			require.ErrorIs(t, err, ErrMalformed)
		}
	}
}

func TestResponsesOfApacheCrate(t *testing.T) {
	responses := readFrames(t, responsesFile)
	header := func(name string) (frame.Reply, error) {
		require.Contains(t, responses, name)
		defer delete(responses, name)
		return frame.ParseReply(responses[name])
	}
	body := func(name string) []byte {
		whole := responses[name]
		reply, err := header(name)
		require.NoError(t, err)
		require.EqualValues(t, len(whole)-frame.HeaderSize, reply.BodySize)
		return whole[frame.HeaderSize:]
	}

	reply, err := header("committed")
	require.NoError(t, err)
	require.Equal(t, frame.Reply{Number: 12, BodySize: 4, Committed: true, Incarnation: 42}, reply)
	reply, err = header("not_primary")
	require.NoError(t, err)
	require.Equal(t, frame.Reply{Number: 12, Status: uint32(ierror.NotPrimaryCode)}, reply)
	_, err = header("wrong_version")
	require.Equal(t, &frame.Eviction{Reason: frame.IncompatibleProtocol, Min: V010.Version(), Max: V010.Version()}, err)
	_, err = header("wrong_password")
	require.Equal(t, &frame.Eviction{Reason: frame.InvalidCredentials}, err)
	status, _, err := Result(body("rejected"))
	require.NoError(t, err)
	require.EqualValues(t, 2013, status)

	decodes(t, body("session"), DecodeSession, Session{User: 1, ID: 11, Protocol: V010.Version(), ServerVersion: "0.10.0"})
	me := body("me")
	decodes(t, me, DecodeMe, "127.0.0.1:5000")
	decodes(t, me, DecodeOwnUserID, 1)
	clients := body("clients")
	decodes(t, clients, DecodeClients, []string{"127.0.0.1:5000", "127.0.0.1:5001"})
	decodes(t, clients, DecodeAuthenticatedClients, []string{"127.0.0.1:5000", "127.0.0.1:5001"})
	decodes(t, body("cluster"), V010.DecodeMembers, []Member{{7, "n7", "10.0.0.7:8090", false}, {4, "n4", "10.0.0.4:8090", true}})
	decodes(t, body("options"), V010.DecodeOptionKeys, []string{OptionDurability, OptionReplicas})
	decodes(t, body("route"), DecodeRoute, Route{Context: goldenContext, View: 6, Primary: 7})
	decodes(t, body("stream"), DecodeStream, iggcon.Stream{Id: 1, CreatedAt: 2, TopicsCount: 1, SizeBytes: 4, MessagesCount: 5, Name: "s"})
	decodes(t, body("encrypted_stream"), DecodeStreamEncrypted, true)
	decodes(t, body("streams"), V010.DecodeStreamNames, []string{"s", "other"})
	decodes(t, body("tokens"), DecodeTokens, map[string]time.Time{"expiring": time.UnixMicro(9)})
	decodes(t, body("offset"), func(body []byte) (uint64, error) { return DecodeOffset(body, 2) }, 7)
	groups := body("groups")
	decodes(t, groups, DecodeGroupNames, []string{"busy", "idle"})
	decodes(t, groups, DecodeIdleGroups, []string{"idle"})
	decodes(t, body("users"), func(body []byte) ([]string, error) {
		users, err := V010.DecodeUsers(body)
		return driver.UserNames(users), err
	}, []string{"iggy", "alice"})
	decodes(t, body("waited"), DecodeWaited, []Waited{{Partition: 0, Status: uint32(ierror.NotPrimaryCode)}, {Partition: 2, Current: 21, Messages: 2}})
	stats, err := DecodeStats(body("stats"))
	require.NoError(t, err)
	require.Equal(t, []any{uint32(77), uint64(88), "0.10.0", uint64(5), uint64(6)},
		[]any{stats.ProcessId, stats.StartTime, stats.IggyServerVersion, stats.FreeDiskSpace, stats.TotalDiskSpace})

	alice := iggcon.UserInfo{Id: 1, CreatedAt: 2, Status: iggcon.Active, Username: "alice"}
	decodes(t, body("user_without_permissions"), V010.DecodeUser, iggcon.UserInfoDetails{UserInfo: alice})
	decodes(t, body("user"), V010.DecodeUser, iggcon.UserInfoDetails{UserInfo: alice, Permissions: &iggcon.Permissions{
		Global:  iggcon.GlobalPermissions{ReadServers: true, SendMessages: true},
		Streams: map[int]*iggcon.StreamPermissions{3: {ReadStream: true, Topics: map[int]*iggcon.TopicPermissions{4: {PollMessages: true}}}},
	}})

	topic := Topic{
		Topic: iggcon.Topic{
			Id: 1, CreatedAt: 2, PartitionsCount: 2, Size: 4, MessagesCount: 5, Name: "t",
			MessageExpiry: 3_600_000_000, MaxTopicSize: math.MaxUint64, CompressionAlgorithm: 1,
		},
		Storage: Storage{SegmentSize: 1 << 20, SaveAfter: 1024, Replicas: 2, Persisted: true, Release: true},
	}
	decodes(t, body("topics"), V010.DecodeTopics, []Topic{topic, topic})
	topic.Incarnations = []uint64{40, 41}
	set := ReplicaSet{Members: []uint8{7, 4}, InSync: []uint8{7}}
	topic.ReplicaSets = []ReplicaSet{set, set}
	for id := range uint32(2) {
		topic.Partitions = append(topic.Partitions, iggcon.PartitionContract{Id: id, CreatedAt: 2, SegmentsCount: 3, CurrentOffset: 21, SizeBytes: 4, MessagesCount: 22})
	}
	decodes(t, body("topic"), V010.DecodeTopic, topic)

	base, ok, err := DecodeSent(body("sent"))
	require.NoError(t, err)
	require.Equal(t, []any{uint64(20), true}, []any{base, ok})

	// The second batch has a producer section.
	polled := body("polled")
	decodes(t, polled, PolledIncarnation, 42)
	current, messages, err := V010.decodeMessages(nil, polled)
	require.NoError(t, err)
	require.EqualValues(t, 23, current)
	var described []string
	for _, m := range messages {
		described = append(described, fmt.Sprintf("%d %d %d %d %s %d", m.Header.Offset, m.Header.Id[0], m.Header.Timestamp, m.Header.OriginTimestamp, m.Payload, len(m.UserHeaders)))
	}
	require.Equal(t, []string{"20 1 2000 1000 one 0", "21 2 2000 1500 two 12", "22 1 2000 1000 one 0", "23 2 2000 1500 two 12"}, described)

	require.Empty(t, slices.Collect(maps.Keys(responses)), "responses that no decoder has read")
}
