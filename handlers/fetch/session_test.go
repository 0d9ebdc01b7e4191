package fetch_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/handlers/fetch"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

// onEveryBackend runs a test with and without backend.WatchCallbacks.
// The store has the topic "a" with 100 partitions.
func onEveryBackend(t *testing.T, test func(t *testing.T, c *consumer, s backend.Backend, a uuid.UUID)) {
	for name, wrap := range map[string]func(backend.Backend) backend.Backend{
		"callbacks":    func(b backend.Backend) backend.Backend { return b },
		"no callbacks": func(b backend.Backend) backend.Backend { return plain{b} },
		"own Watch":    func(b backend.Backend) backend.Backend { return ownWatch{b} },
	} {
		t.Run(name, func(t *testing.T) {
			s := embeddedtest.Open(t)
			a := createTopic(t, s, "a", 100)
			test(t, &consumer{t: t, handler: fetch.New(wrap(s), limits)}, s, a)
		})
	}
}

func TestIncrementalResponses(t *testing.T) {
	onEveryBackend(t, func(t *testing.T, c *consumer, s backend.Backend, a uuid.UUID) {
		require.Len(t, c.fetch(fromStart("a", 99)...), 99, "a full response has every partition")
		require.Empty(t, c.fetch())

		produce(t, s, a, 50)
		withRecords := []got{{"a", 50, 0, 0, 1, oneBatch}}
		require.Equal(t, withRecords, c.fetch())
		require.Equal(t, withRecords, c.fetch(), "records are sent until the client moves on")
		require.Empty(t, c.fetch(ask{"a", 50, 1, mib}))
		require.Empty(t, c.fetch())
		require.Equal(t, withRecords, c.fetch(ask{"a", 50, 0, mib}), "a seek")
		require.Empty(t, c.fetch(ask{"a", 50, 1, mib}))

		_, err := s.DeleteRecords(t.Context(), backend.Partition{Topic: a, Index: 50}, 1)
		require.NoError(t, err)
		require.Equal(t, []got{{"a", 50, 0, 1, 1, nil}}, c.fetch(), "a new log start offset")

		require.Equal(t, []got{{"a", 99, 0, 0, 0, nil}}, c.fetch(ask{"a", 99, 0, mib}), "a new partition")

		outOfRange := []got{{"a", 7, kerr.OffsetOutOfRange.Code, -1, -1, nil}}
		require.Equal(t, outOfRange, c.fetch(ask{"a", 7, 5, mib}))
		require.Equal(t, outOfRange, c.fetch(), "errors are repeated")
		require.Equal(t, []got{{"a", 7, 0, 0, 0, nil}}, c.fetch(ask{"a", 7, 0, mib}), "the error has ended")

		produce(t, s, a, 7)
		require.Empty(t, c.expectSession(forgetting(forgetting(request(), "a", 7, 7, 1000), "other", 0)))
		require.Empty(t, c.fetch())
		require.Equal(t, []got{{"a", 7, 0, 0, 1, oneBatch}}, c.fetch(ask{"a", 7, 0, mib}))
	})
}

func TestSessionFollowsItsTopics(t *testing.T) {
	onEveryBackend(t, func(t *testing.T, c *consumer, s backend.Backend, _ uuid.UUID) {
		unknown := kerr.UnknownTopicOrPartition.Code
		missing := []got{{"b", 0, unknown, -1, -1, nil}, {"b", 1, unknown, -1, -1, nil}}
		require.Equal(t, missing, c.fetch(fromStart("b", 2)...))
		b := createTopic(t, s, "b", 1)
		require.Equal(t, []got{{"b", 0, 0, 0, 0, nil}, missing[1]}, c.fetch())
		require.NoError(t, s.GrowTopic(t.Context(), b, 2))
		require.Equal(t, []got{{"b", 1, 0, 0, 0, nil}}, c.fetch())

		// A topic that is recreated between two fetches is watched again.
		require.NoError(t, s.DeleteTopic(t.Context(), b))
		b = createTopic(t, s, "b", 2)
		require.Empty(t, c.fetch())
		produce(t, s, b, 0)
		produce(t, s, b, 1)
		require.Equal(t, []got{{"b", 0, 0, 0, 1, oneBatch}, {"b", 1, 0, 0, 1, oneBatch}}, c.fetch())

		require.NoError(t, s.DeleteTopic(t.Context(), b))
		require.Equal(t, missing, c.fetch())
	})
}

func TestSessionWithTopicIDs(t *testing.T) {
	onEveryBackend(t, func(t *testing.T, c *consumer, s backend.Backend, a uuid.UUID) {
		byID := func(req *kmsg.FetchRequest) *kmsg.FetchRequest {
			req.Version = 13
			for i := range req.Topics {
				req.Topics[i].TopicID = a
			}
			for i := range req.ForgottenTopics {
				req.ForgottenTopics[i].TopicID = a
			}
			return req
		}
		c.expectSession(byID(request(fromStart("", 2)...)))
		require.Equal(t, kerr.FetchSessionTopicIDError.Code, c.send(request()).ErrorCode)
		require.NoError(t, s.DeleteTopic(t.Context(), a))
		produce(t, s, createTopic(t, s, "a", 2), 0)
		require.Equal(t, []got{{"", 0, kerr.UnknownTopicID.Code, -1, -1, nil}}, c.expectSession(byID(forgetting(request(), "", 1))))
	})
}

// When a response holds one batch, the partitions take turns.
func TestSessionIsFair(t *testing.T) {
	onEveryBackend(t, func(t *testing.T, c *consumer, s backend.Backend, a uuid.UUID) {
		for i := range int32(9) {
			produce(t, s, a, i%3)
		}
		asks := fromStart("a", 3)
		for i := range int32(9) {
			req := request(asks...)
			req.MaxBytes = 1
			first := c.expectSession(req)[0]
			require.Equal(t, got{"a", i % 3, 0, 0, 3, oneBatch}, first)
			asks = []ask{{"a", first.Index, int64(i/3 + 1), mib}}
		}
	})
}

// A partition whose records were cut from a response comes first in the next.
func TestUndeliveredPartitionComesFirst(t *testing.T) {
	onEveryBackend(t, func(t *testing.T, c *consumer, s backend.Backend, a uuid.UUID) {
		for _, index := range []int32{0, 0, 1} {
			produce(t, s, a, index)
		}
		c.fetch(fromStart("a", 2)...)
		require.Equal(t, []got{{"a", 1, 0, 0, 1, oneBatch}, {"a", 0, 0, 0, 2, oneBatch}}, c.fetch(ask{"a", 0, 1, mib}))
	})
}

func TestThrottledSession(t *testing.T) {
	onEveryBackend(t, func(t *testing.T, c *consumer, s backend.Backend, a uuid.UUID) {
		throttle := func(resp *kmsg.FetchResponse) *kmsg.FetchResponse {
			return c.handler.Spec().Throttled(resp).(*kmsg.FetchResponse)
		}
		require.Zero(t, throttle(c.send(request(fromStart("a", 50)...))).SessionID, "an empty response starts no session")
		require.Equal(t, kerr.FetchSessionIDNotFound.Code, throttle(c.send(request())).ErrorCode)

		c.id, c.epoch = 0, 0
		c.fetch(fromStart("a", 50)...)
		produce(t, s, a, 20)
		resp := throttle(c.send(request(ask{"a", 60, 0, mib})))
		require.Equal(t, c.id, resp.SessionID)
		require.Empty(t, resp.Topics)
		require.ElementsMatch(t, []got{{"a", 20, 0, 0, 1, oneBatch}, {"a", 60, 0, 0, 0, nil}}, c.fetch())
	})
}

func TestACLChangesApplyToASession(t *testing.T) {
	onEveryBackend(t, func(t *testing.T, c *consumer, s backend.Backend, a uuid.UUID) {
		c.fetch(fromStart("a", 2)...)
		c.call.Access = handlertest.Allowing()
		denied := kerr.TopicAuthorizationFailed.Code
		both := []got{{"a", 0, denied, -1, -1, nil}, {"a", 1, denied, -1, -1, nil}}
		require.Equal(t, both, c.fetch(), "idle partitions too")
		produce(t, s, a, 1)
		require.Equal(t, both, c.fetch())
		c.call.Access = handlertest.Allowing("read:topic:a")
		require.Equal(t, []got{{"a", 0, 0, 0, 0, nil}, {"a", 1, 0, 0, 1, oneBatch}}, c.fetch())
	})
}

// Records are never sent without authorization, also when the topic's turn has not come.
func TestACLChangesWithManyTopics(t *testing.T) {
	const topics = 4 * fetch.RecheckedTopics
	s := embeddedtest.Open(t)
	var (
		asks []ask
		last uuid.UUID
	)
	for i := range topics {
		last, asks = createTopic(t, s, fmt.Sprint(i), 1), append(asks, ask{fmt.Sprint(i), 0, 0, mib})
	}
	c := consumer{t: t, handler: fetch.New(s, limits)}
	c.fetch(asks...)
	c.call.Access = handlertest.Allowing()
	produce(t, s, last, 0)
	require.Contains(t, c.fetch(), got{fmt.Sprint(topics - 1), 0, kerr.TopicAuthorizationFailed.Code, -1, -1, nil})
	c.fetch()
	c.fetch()
	require.Len(t, c.fetch(), topics)
}

type risingEpoch struct {
	backend.Backend
	epoch atomic.Int32
}

func (r *risingEpoch) Unwrap() backend.Backend     { return r.Backend }
func (r *risingEpoch) LeaderEpoch(uuid.UUID) int32 { return r.epoch.Load() }

func TestNewLeaderEpochFencesIdlePartitions(t *testing.T) {
	s := &risingEpoch{Backend: embeddedtest.Open(t)}
	createTopic(t, s, "a", 50)
	c := consumer{t: t, handler: fetch.New(s, limits)}
	req := request(fromStart("a", 50)...)
	for i := range req.Topics[0].Partitions {
		req.Topics[0].Partitions[i].CurrentLeaderEpoch = 0
	}
	c.expectSession(req)
	s.epoch.Store(1)
	fenced := c.fetch()
	require.Len(t, fenced, 50)
	for _, p := range fenced {
		require.Equal(t, kerr.FencedLeaderEpoch.Code, p.Code)
	}
}

func TestReadCommittedSession(t *testing.T) {
	s := embeddedtest.Open(t)
	p := backend.Partition{Topic: createTopic(t, s, "a", 50), Index: 30}
	c := consumer{t: t, handler: fetch.New(s, limits)}
	next := func(level int8, asks ...ask) []kmsg.FetchResponseTopic {
		req := request(asks...)
		req.IsolationLevel = level
		return c.send(req).Topics
	}
	next(1, fromStart("a", 50)...)
	batch := recordtest.Values("v")
	batch.ProducerID, batch.ProducerEpoch, batch.BaseSequence = 1, 0, 0
	require.NoError(t, txntest.Append(t, s, p, batch).Err)
	open := next(1)[0].Partitions[0]
	require.Equal(t, []int64{1, 0}, []int64{open.HighWatermark, open.LastStableOffset})
	require.Empty(t, open.RecordBatches)
	require.Empty(t, next(1))
	require.NotEmpty(t, next(0)[0].Partitions[0].RecordBatches, "the isolation level has changed")
	require.Empty(t, next(1))

	require.NoError(t, s.WriteMarkers(t.Context(), []backend.Marker{{Partition: p, ProducerID: 1}})[0])
	aborted := next(1)[0].Partitions[0]
	require.EqualValues(t, 2, aborted.LastStableOffset)
	require.NotEmpty(t, aborted.RecordBatches)
	require.Len(t, aborted.AbortedTransactions, 1)
}

// A consumer that waits gets every record once, while producers append and some responses are
// dropped. A missed wake-up would wait for longer than the test may take.
func TestSessionMissesNoRecord(t *testing.T) {
	onEveryBackend(t, func(t *testing.T, c *consumer, s backend.Backend, a uuid.UUID) {
		const producers, each = 3, 150
		var running sync.WaitGroup
		defer running.Wait()
		asks := fromStart("a", 100)
		for seed := range uint64(producers) {
			running.Go(func() {
				random := rand.New(rand.NewPCG(seed, 0))
				for range each {
					produce(t, s, a, random.Int32N(100))
					time.Sleep(time.Duration(random.IntN(200)) * time.Microsecond)
				}
			})
		}
		var next [100]int64
		for n, received := 0, 0; received < producers*each; n++ {
			req := waiting(1, asks...)
			req.MaxWaitMillis, req.MaxBytes, asks = 1<<30, 300, nil
			resp := c.send(req)
			require.Equal(t, c.id, resp.SessionID)
			if n%5 == 4 {
				continue
			}
			for _, topic := range resp.Topics {
				for _, p := range topic.Partitions {
					for rest := p.RecordBatches; len(rest) > 0; received++ {
						batch, after, err := record.Parse(rest)
						require.NoError(t, err)
						require.Equal(t, next[p.Partition], batch.BaseOffset)
						next[p.Partition]++
						rest, asks = after, append(asks, ask{"a", p.Partition, next[p.Partition], mib})
					}
				}
			}
		}
	})
}

// rewriting is middleware that changes each request.
type rewriting struct {
	handler.Handler
	change func(*kmsg.FetchRequest)
}

func (r rewriting) Handle(ctx context.Context, call handler.Call, req kmsg.Request) (kmsg.Response, error) {
	r.change(req.(*kmsg.FetchRequest))
	return r.Handler.Handle(ctx, call, req)
}

func TestRewrittenRequestsGetNoSession(t *testing.T) {
	f := store("a")
	c := consumer{t: t, handler: fetch.New(f, limits)}
	send := func(middleware func(*kmsg.FetchRequest)) *kmsg.FetchResponse {
		req := request(fromStart("a", 2)...)
		req.SessionID, req.SessionEpoch = c.id, c.epoch
		resp, err := c.handler.Spec().Outermost(t.Context(), c.call, req, rewriting{c.handler, middleware})
		require.NoError(t, err)
		return resp.(*kmsg.FetchResponse)
	}
	strip := func(req *kmsg.FetchRequest) { req.Topics[0].Partitions = req.Topics[0].Partitions[:1] }
	require.Zero(t, send(strip).SessionID)
	require.Len(t, send(strip).Topics, 1)
	require.Zero(t, send(func(req *kmsg.FetchRequest) { req.Topics[0].Topic = "b" }).SessionID)

	c.id = send(func(req *kmsg.FetchRequest) { req.Topics[0].Partitions[0].PartitionMaxBytes = 1 }).SessionID
	c.epoch = 1
	require.NotZero(t, c.id, "other changes do no harm")
	require.Equal(t, kerr.FetchSessionIDNotFound.Code, send(strip).ErrorCode)
	require.Equal(t, kerr.FetchSessionIDNotFound.Code, c.send(request()).ErrorCode)
}

func TestSessionWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := store("a")
		c := consumer{t: t, handler: fetch.New(f, limits)}
		c.fetch(fromStart("a", 2)...)
		began := time.Now()
		require.Empty(t, c.expectSession(waiting(1)))
		require.Equal(t, time.Minute, time.Since(began))

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		req := waiting(1)
		req.SessionID, req.SessionEpoch = c.id, c.epoch
		_, err := c.handler.Handle(ctx, c.call, req)
		require.Error(t, err)
		c.epoch++
		require.Equal(t, kerr.FetchSessionIDNotFound.Code, c.send(request()).ErrorCode, "a failed request closes its session")
	})
}

// replacing is a backend that can replace the state of its partitions, and their watchers with it.
type replacing struct {
	backend.Backend
	callbacks  backend.WatchCallbacks
	generation int
	watchers   []func()
}

func (r *replacing) OnChange(p backend.Partition, grown <-chan struct{}, changed func()) bool {
	generation := r.generation
	r.watchers = append(r.watchers, changed)
	return r.callbacks.OnChange(p, grown, func() {
		if generation == r.generation {
			changed()
		}
	})
}

func TestWatchesAreRenewed(t *testing.T) {
	store := embeddedtest.Open(t)
	a, s := createTopic(t, store, "a", 50), &replacing{Backend: store, callbacks: store}
	c := consumer{t: t, handler: fetch.New(s, limits)}
	c.fetch(fromStart("a", 50)...)
	s.generation++
	for _, changed := range s.watchers {
		changed()
	}
	require.Empty(t, c.fetch())
	produce(t, s, a, 30)
	require.Equal(t, []got{{"a", 30, 0, 0, 1, oneBatch}}, c.fetch())
}
