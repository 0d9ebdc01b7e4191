package v08_test

import (
	"maps"
	"math"
	"net"
	"slices"
	"sync"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Every request has the bytes that the SDK sends.
func TestRequestsAreThoseOfTheSDK(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	last := map[uint32][]byte{}
	f := newFake(t, func(_ *fake, conn net.Conn, code uint32, body []byte) (bool, bool) {
		mu.Lock()
		defer mu.Unlock()
		last[code] = body
		switch code {
		case cmdCluster:
			answer(conn, uint32(ierror.FeatureUnavailableCode), nil)
		case cmdToken:
			answer(conn, 0, make([]byte, 4))
		case cmdTopic:
			topic := append(make([]byte, 50), "\x01t"...)
			topic[24], topic[33] = 2, 3 // compression, replication factor
			answer(conn, 0, topic)
		case cmdCreateStream, cmdCreateTopic, cmdPartitions, cmdStats, cmdUsers:
			answer(conn, uint32(ierror.UnauthorizedCode), nil)
		default:
			return false, true
		}
		return true, true
	})
	sent := func() map[uint32][]byte {
		mu.Lock()
		defer mu.Unlock()
		defer clear(last)
		delete(last, cmdPing)
		delete(last, cmdMe)
		delete(last, cmdCluster)
		return maps.Clone(last)
	}
	where, partition, replicas := driver.Topic{Stream: "a stream", Name: "t"}, uint32(1<<20), uint8(3)
	messages := []iggcon.IggyMessage{
		{Header: iggcon.MessageHeader{Id: iggcon.MessageID{1, 2, 3}, OriginTimestamp: 77, PayloadLength: 1}, Payload: []byte("p")},
		{Header: iggcon.MessageHeader{Id: iggcon.MessageID{9}, PayloadLength: 3, UserHeaderLength: 2}, Payload: []byte("abc"), UserHeaders: []byte("uh")},
	}
	stream, _ := iggcon.NewIdentifier(where.Stream)
	topic, _ := iggcon.NewIdentifier(where.Name)

	sdk := root(t, f.address())
	_, _ = sdk.LoginWithPersonalAccessToken("token")
	_, _ = sdk.GetStats()
	_, _ = sdk.GetClients()
	_, _ = sdk.GetUser(topic)
	_, _ = sdk.GetUsers()
	_, _ = sdk.GetStream(stream)
	_, _ = sdk.CreateStream(where.Stream)
	_, _ = sdk.GetTopics(stream)
	_, _ = sdk.GetTopic(stream, topic)
	_, _ = sdk.CreateTopic(stream, where.Name, 4, iggcon.CompressionAlgorithmNone, 5, math.MaxUint64, nil)
	_ = sdk.UpdateTopic(stream, topic, where.Name, 2, 6, 7, &replicas)
	_ = sdk.CreatePartitions(stream, topic, 8)
	_ = sdk.DeleteTopic(stream, topic)
	_ = sdk.SendMessages(stream, topic, iggcon.PartitionId(5), messages)
	want := sent()
	require.Len(t, want, 15)

	cfg, ctx := small(f.address()), t.Context()
	c := start(t, cfg)
	cfg.Token = "token"
	start(t, cfg)
	_, _ = c.Stats(ctx)
	_, _ = c.Clients(ctx)
	_, _ = c.User(ctx, where.Name)
	_, _ = c.UserNames(ctx)
	_, _ = c.EnsureStream(ctx, where.Stream)
	_, _ = c.Topics(ctx, where.Stream)
	_ = c.CreateTopic(ctx, where, driver.TopicSettings{Partitions: 4, Retention: driver.Retention{Expiry: 5}})
	_ = c.UpdateTopic(ctx, where, driver.Retention{Expiry: 6, MaxSize: 7})
	_ = c.AddPartitions(ctx, where, 8)
	_ = c.DeleteTopic(ctx, where)
	_ = c.send(ctx, where, 5, messages)
	require.Equal(t, want, sent())

	for _, from := range []iggcon.PollingStrategy{iggcon.OffsetPollingStrategy(1 << 40), iggcon.FirstPollingStrategy(), iggcon.TimestampPollingStrategy(7)} {
		_, err := sdk.PollMessages(stream, topic, iggcon.DefaultConsumer(), from, 1000, false, &partition)
		require.NoError(t, err)
		want := sent()
		_, err = c.Poll(ctx, where, partition, from, 1000)
		require.NoError(t, err)
		require.Equal(t, want, sent())
	}
}

const cmdStats, cmdUsers, cmdToken, cmdCreateStream = 10, 32, 44, 202

// The SDK's decoders panic on a short response. A write then has an unknown outcome.
func TestResponsesThatTheSDKCannotDecode(t *testing.T) {
	t.Parallel()
	c := start(t, small(newFake(t, on(cmdTopics, reply(0, []byte{1, 2, 3}), true)).address()))
	_, err := c.Topics(t.Context(), "s")
	require.ErrorIs(t, err, driver.ErrBadReply)
	require.ErrorIs(t, err, backend.ErrUnavailable)

	c = start(t, small(newFake(t, on(cmdCreateTopic, reply(0, []byte{1, 2, 3}), true)).address()))
	err = c.CreateTopic(t.Context(), anywhere, driver.TopicSettings{Partitions: 1})
	var lost *driver.Unanswered
	require.ErrorAs(t, err, &lost)
	require.NoError(t, lost.Settle(t.Context()))
}

// The memory of a reply that was released is that of a later one, and of none
// that was not.
func TestRelease(t *testing.T) {
	t.Parallel()
	f := newFake(t, func(_ *fake, conn net.Conn, code uint32, _ []byte) (bool, bool) {
		if code != cmdPoll {
			return false, true
		}
		header := iggcon.MessageHeader{PayloadLength: 7}
		answer(conn, 0, slices.Concat(make([]byte, 12), []byte{1, 0, 0, 0}, header.ToBytes(), []byte("payload")))
		return true, true
	})
	c := start(t, small(f.address()))
	poll := func(count uint32) driver.Polled {
		p, err := c.Poll(t.Context(), anywhere, 0, iggcon.FirstPollingStrategy(), count)
		require.NoError(t, err)
		require.Equal(t, "payload", string(p.Messages[0].Payload))
		return p
	}
	kept := poll(100)
	for range 100 {
		p := poll(100)
		require.NotSame(t, &kept.Messages[0].Payload[0], &p.Messages[0].Payload[0])
		clear(p.Messages[0].Payload)
		p.Release()
	}
	require.Equal(t, "payload", string(kept.Messages[0].Payload))
}
