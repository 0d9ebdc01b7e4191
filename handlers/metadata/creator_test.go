package metadata

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/topicadmin/admintest"
)

// slowTopics holds the creation of the topic "slow" until release is closed.
type slowTopics struct {
	*admintest.Topics
	release chan struct{}
	held    atomic.Int32
	stop    func()
	handler handler.Handler
	logs    *observer.ObservedLogs
}

// slowBackend creates topics through slowTopics.
type slowBackend struct {
	backend.Backend
	slow *slowTopics
}

func (b slowBackend) CreateTopic(ctx context.Context, n backend.NewTopic) (backend.Topic, error) {
	return b.slow.CreateTopic(ctx, n)
}

func newSlowTopics(t *testing.T) *slowTopics {
	core, logs := observer.New(zap.WarnLevel)
	s := &slowTopics{logs: logs, Topics: admintest.New(t), release: make(chan struct{})}
	store := slowBackend{s.Topics.Backend(), s}
	s.handler, s.stop = New(Params{Store: store, Node: admintest.Node(), Settings: defaults, Log: zap.New(core)})
	t.Cleanup(s.stop)
	return s
}

func (s *slowTopics) CreateTopic(ctx context.Context, n backend.NewTopic) (backend.Topic, error) {
	switch n.Name {
	case "panics":
		panic("a bug")
	case "slow":
		s.held.Add(1)
		select {
		case <-s.release:
		case <-ctx.Done():
			return backend.Topic{}, ctx.Err()
		}
	}
	return s.Topics.CreateTopic(ctx, n)
}

func (s *slowTopics) codes(t *testing.T, account handler.Account, names ...string) (codes []int16) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	resp, err := s.handler.Handle(ctx, handler.Call{MaxFrame: 1 << 20, Account: account}, ask(9, names...))
	require.NoError(t, err)
	for _, topic := range resp.(*kmsg.MetadataResponse).Topics {
		codes = append(codes, topic.ErrorCode)
	}
	return codes
}

func TestSlowCreationContinuesAfterTheResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlowTopics(t)
		began := time.Now()
		require.Equal(t, []int16{0, 5, 5, 17}, s.codes(t, nil, "quick", "slow", "a.b", "a_b"))
		account := &handlertest.Account{}
		require.Equal(t, []int16{5, 0}, s.codes(t, account, "slow", "quick"))
		require.Equal(t, creationWait, time.Since(began), "on the fake clock, waits must not add up")
		require.Zero(t, account.Changed, "a retry is free")
		require.EqualValues(t, 1, s.held.Load())
		require.Equal(t, []int16{0}, s.codes(t, nil, "other"))

		close(s.release)
		synctest.Wait()
		_, err := s.Topic(t.Context(), "a.b")
		require.NoError(t, err, "it needs no second request")
	})
}

func TestConcurrentRequestsShareACreation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlowTopics(t)
		results := make(chan []int16)
		for range 2 {
			go func() { results <- s.codes(t, nil, "slow") }()
		}
		synctest.Wait()
		close(s.release)
		require.Equal(t, []int16{0, 0}, append(<-results, <-results...))
		require.EqualValues(t, 1, s.held.Load())
	})
}

func TestShutdownEndsCreations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlowTopics(t)
		require.Equal(t, []int16{5, 5}, s.codes(t, nil, "slow", "queued"))
		s.stop()
		require.Equal(t, []int16{5, 5}, s.codes(t, nil, "slow", "queued"))
	})
}

func TestFailureAfterTheResponseIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlowTopics(t)
		require.Equal(t, []int16{5, 5, 5}, s.codes(t, nil, "slow", "panics", "succeeds"))
		time.Sleep(attemptTimeout)
		lines := s.logs.All()
		require.Len(t, lines, 2)
		require.Contains(t, lines[0].ContextMap()["error"], "deadline exceeded")
		require.Contains(t, lines[1].ContextMap()["error"], "a bug")
	})
}

func TestPanicOfACreationReachesItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlowTopics(t)
		require.Panics(t, func() { s.codes(t, nil, "panics") })
	})
}
