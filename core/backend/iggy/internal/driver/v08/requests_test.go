package v08_test

import (
	"encoding/hex"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

// Every request has the bytes that Iggy's SDK for this server sends.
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
	where, partition := driver.Topic{Stream: "a stream", Name: "t"}, uint32(1<<20)
	messages := []iggcon.IggyMessage{
		{Header: iggcon.MessageHeader{Id: iggcon.MessageID{1, 2, 3}, OriginTimestamp: 77, PayloadLength: 1}, Payload: []byte("p")},
		{Header: iggcon.MessageHeader{Id: iggcon.MessageID{9}, PayloadLength: 3, UserHeaderLength: 2}, Payload: []byte("abc"), UserHeaders: []byte("uh")},
	}

	want, wantPolls := sdkRequests(t)
	require.Len(t, want, 15)

	cfg, ctx := small(f.address()), t.Context()
	c := start(t, cfg)
	cfg.Token = "token"
	start(t, cfg)
	_, _ = c.Stats(ctx)
	_, _ = c.Clients(ctx)
	_, _ = c.User(ctx, where.Name)
	_, _ = c.ListUsers(ctx)
	_, _ = c.EnsureStream(ctx, where.Stream)
	_, _ = c.Topics(ctx, where.Stream)
	_ = c.CreateTopic(ctx, where, driver.TopicSettings{Partitions: 4, Retention: driver.Retention{Expiry: 5}})
	_ = c.UpdateTopic(ctx, where, driver.Retention{Expiry: 6, MaxSize: 7})
	_ = c.AddPartitions(ctx, where, 8)
	_ = c.DeleteTopic(ctx, where)
	_ = c.send(ctx, where, 5, messages)
	require.Equal(t, want, sent())

	for i, from := range []iggcon.PollingStrategy{iggcon.OffsetPollingStrategy(1 << 40), iggcon.FirstPollingStrategy(), iggcon.TimestampPollingStrategy(7)} {
		_, err := c.Poll(ctx, where, partition, from, 1000)
		require.NoError(t, err)
		require.Equal(t, map[uint32][]byte{cmdPoll: wantPolls[i]}, sent())
	}
}

// sdkRequests returns the bodies that the client of Iggy's Go SDK v0.8.0 has sent for the calls of the test above. Each
// line of the file has a request's code, and its body in hexadecimal.
func sdkRequests(t *testing.T) (others map[uint32][]byte, polls [][]byte) {
	file, err := os.ReadFile("testdata/sdk-requests.txt")
	require.NoError(t, err)
	others = map[uint32][]byte{}
	for line := range strings.Lines(string(file)) {
		number, digits, _ := strings.Cut(strings.TrimSpace(line), " ")
		code, err := strconv.ParseUint(number, 10, 32)
		require.NoError(t, err)
		body, err := hex.DecodeString(digits)
		require.NoError(t, err)
		if code == cmdPoll {
			polls = append(polls, body)
		} else {
			others[uint32(code)] = body
		}
	}
	return others, polls
}

const cmdStats, cmdUsers, cmdToken, cmdCreateStream = 10, 32, 44, 202

// After a response that is too short, a write has an unknown outcome.
func TestShortResponses(t *testing.T) {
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
		message := wiretest.Message{Payload: []byte("payload")}
		answer(conn, 0, slices.Concat(make([]byte, 12), []byte{1, 0, 0, 0}, message.Append(nil)))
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
