package fetch_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/handlers/fetch"
)

var notFound = kerr.FetchSessionIDNotFound.Code

func TestSessionErrors(t *testing.T) {
	c := consumer{t: t, handler: fetch.New(store("a"), limits)}
	c.fetch(fromStart("a", 2)...)
	for name, tc := range map[string]struct {
		change func(*consumer, *kmsg.FetchRequest)
		want   *kerr.Error
	}{
		"unknown ID":        {func(c *consumer, _ *kmsg.FetchRequest) { c.id = 0 }, kerr.FetchSessionIDNotFound},
		"another principal": {func(c *consumer, _ *kmsg.FetchRequest) { c.call.Principal = security.User("bob") }, kerr.FetchSessionIDNotFound},
		"later epoch":       {func(c *consumer, _ *kmsg.FetchRequest) { c.epoch++ }, kerr.InvalidFetchSessionEpoch},
		"negative epoch":    {func(c *consumer, _ *kmsg.FetchRequest) { c.epoch = -2 }, kerr.InvalidFetchSessionEpoch},
		"topic IDs":         {func(_ *consumer, r *kmsg.FetchRequest) { r.Version = 13 }, kerr.FetchSessionTopicIDError},
	} {
		other, req := c, request()
		tc.change(&other, req)
		resp := other.send(req)
		require.Equal(t, tc.want.Code, resp.ErrorCode, name)
		require.Zero(t, resp.SessionID, name)
		require.Empty(t, resp.Topics, name)
	}
	repeated := c
	require.Empty(t, c.fetch(), "the errors have not changed the session")
	require.Equal(t, kerr.InvalidFetchSessionEpoch.Code, repeated.send(request()).ErrorCode)
}

func TestClosingASession(t *testing.T) {
	s := &counting{Backend: embeddedtest.Open(t)}
	createTopic(t, s, "a", 2)
	open := func() consumer {
		c := consumer{t: t, handler: fetch.New(s, limits)}
		c.fetch(fromStart("a", 2)...)
		require.EqualValues(t, 2, s.watches.Load())
		return c
	}

	c := open()
	otherUser := c
	otherUser.call.Principal, otherUser.epoch = security.User("bob"), -1
	otherUser.send(request())
	c.fetch()

	replacing := c
	replacing.epoch = 0
	require.Len(t, replacing.fetch(ask{"a", 0, 0, mib}), 1)
	require.Equal(t, notFound, c.send(request()).ErrorCode)
	require.EqualValues(t, 1, s.watches.Load())

	closing := replacing
	closing.epoch = -1
	resp := closing.send(request(ask{"a", 1, 0, mib}))
	require.Zero(t, resp.SessionID)
	require.Len(t, resp.Topics, 1)
	require.Equal(t, notFound, replacing.send(request()).ErrorCode)

	c = open()
	require.Equal(t, kmsg.NewPtrFetchResponse(), c.send(forgetting(request(), "a", 0, 1)), "no partition is left")
	require.Equal(t, notFound, c.send(request()).ErrorCode)
	require.Zero(t, s.watches.Load())
}

// A client that reconnects closes its session while its old request still waits.
func TestClosingASessionInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := consumer{t: t, handler: fetch.New(store("a"), limits)}
		c.fetch(fromStart("a", 2)...)
		old, began, done := c, time.Now(), make(chan *kmsg.FetchResponse)
		go func() { done <- old.send(waiting(1)) }()
		synctest.Wait()
		c.epoch++
		require.Equal(t, kerr.InvalidFetchSessionEpoch.Code, c.send(request()).ErrorCode)
		c.epoch = 0
		require.Len(t, c.fetch(fromStart("a", 2)...), 2)
		require.Empty(t, (<-done).Topics)
		require.Zero(t, time.Since(began))
	})
}

func TestEviction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := fetch.New(store("a"), limits)
		open := func(partitions int32) *consumer {
			c := &consumer{t: t, handler: h}
			require.Len(t, parts(t, c.send(request(fromStart("a", partitions)...))), int(partitions))
			return c
		}
		all := []*consumer{open(1)}
		for len(all) < fetch.MaxSessions {
			all = append(all, open(2))
		}
		require.Zero(t, open(3).id, "new sessions are not evicted")

		time.Sleep(fetch.EvictionAge - time.Second)
		for _, c := range all {
			c.fetch()
		}
		time.Sleep(2 * time.Second)
		require.Zero(t, open(1).id, "no session is smaller")
		require.NotZero(t, open(3).id)
		require.Equal(t, notFound, all[0].send(request()).ErrorCode, "the smallest was evicted")
		require.Zero(t, open(2).id)

		all[1].fetch()
		time.Sleep(fetch.EvictionAge - time.Second)
		require.NotZero(t, open(1).id)
		require.Equal(t, notFound, all[2].send(request()).ErrorCode, "unused for too long")
		all[1].fetch()
	})
}

func TestEvictionFollowsASessionThatGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := fetch.New(store("a"), limits)
		open := func(partitions int32) *consumer {
			c := &consumer{t: t, handler: h}
			c.send(request(fromStart("a", partitions)...))
			return c
		}
		growing, steady := open(1), open(2)
		time.Sleep(fetch.EvictionAge - time.Second)
		growing.fetch()
		steady.fetch()
		for range fetch.MaxSessions - 2 {
			open(1)
		}
		time.Sleep(2 * time.Second)
		growing.send(request(fromStart("a", 3)...))

		require.NotZero(t, open(3).id)
		require.Equal(t, notFound, steady.send(request()).ErrorCode)
		require.Zero(t, open(3).id)
		require.NotZero(t, open(4).id)
		require.Equal(t, notFound, growing.send(request()).ErrorCode)
	})
}

func TestCacheMemoryIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := fetch.New(store("a"), limits)
		const half = fetch.MaxPartitions / 2
		small, large := consumer{t: t, handler: h}, consumer{t: t, handler: h}
		require.NotZero(t, small.send(request(fromStart("a", half-10)...)).SessionID)
		require.Zero(t, large.send(request(fromStart("a", half+20)...)).SessionID)

		growing := consumer{t: t, handler: h}
		growing.fetch(ask{"a", 0, 0, mib})
		var longNames []ask
		for i := range 1100 {
			longNames = append(longNames, ask{fmt.Sprint(i, strings.Repeat("n", 32_000)), 0, 0, mib})
		}
		require.Equal(t, notFound, growing.send(request(longNames...)).ErrorCode)

		time.Sleep(fetch.EvictionAge - time.Second)
		require.NotZero(t, small.send(request()).SessionID)
		time.Sleep(2 * time.Second)
		require.NotZero(t, large.send(request(fromStart("a", half+20)...)).SessionID)
		require.Equal(t, notFound, small.send(request()).ErrorCode)
	})
}

// reserving adds up what a call reserves.
type reserving struct{ bytes int64 }

func (r *reserving) Reserve(_ context.Context, bytes int64) error {
	r.bytes += bytes
	return nil
}

func (r *reserving) Buffer(_ context.Context, n int) ([]byte, error) { return make([]byte, n), nil }

// A short request can have a long response, because errors are repeated.
func TestIncrementalResponseIsCharged(t *testing.T) {
	c := consumer{t: t, handler: fetch.New(store("a"), limits)}
	c.fetch(fromStart("unknown", 1000)...)
	memory := new(reserving)
	c.call.Memory = memory
	resp := c.send(request())
	require.Len(t, resp.Topics[0].Partitions, 1000)
	resp.Version = 12
	require.Greater(t, memory.bytes, int64(2*len(resp.AppendTo(nil))))
}

func liveHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// A fetch for one changed partition does the same work in a session of any size.
func TestWorkGrowsWithChanges(t *testing.T) {
	for _, size := range []struct{ topics, partitions int32 }{{1, 20}, {1, 2000}, {2000, 1}, {2, 10_000}} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			s := &counting{Backend: embeddedtest.Open(t)}
			var (
				asks        []ask
				permissions []string
			)
			for i := range size.topics {
				createTopic(t, s, fmt.Sprint(i), size.partitions)
				asks, permissions = append(asks, fromStart(fmt.Sprint(i), size.partitions)...), append(permissions, fmt.Sprint("read:topic:", i))
			}
			busy, err := s.Topic(t.Context(), "0")
			require.NoError(t, err)
			c := consumer{t: t, handler: fetch.New(s, limits)}
			before := liveHeap()
			c.fetch(asks...)
			if size.partitions == 10_000 {
				require.Less(t, (liveHeap()-before)/len(asks), fetch.BytesPerPartition, "the cache's estimate")
			}

			topics := min(int(size.topics), fetch.RecheckedTopics+1)
			for offset := range int64(5) {
				access := handlertest.Allowing(permissions...)
				c.call.Access = access
				s.work.Store(0)
				produce(t, s, busy.ID, 0)
				require.Equal(t, []got{{"0", 0, 0, 0, offset + 1, oneBatch}}, c.expectSession(waiting(1, ask{"0", 0, offset, mib})))
				require.LessOrEqual(t, len(access.Asked()), topics)
				// A lookup and a count for each checked topic, then a count and a read.
				require.LessOrEqual(t, s.work.Load(), int64(2*topics+2))
			}
		})
	}
}
