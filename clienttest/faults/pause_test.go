package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// responses records, by API key, the responses to the requests that clients have sent since the last reset.
type responses struct {
	mu      sync.Mutex
	since   time.Time
	count   map[kmsg.Key]int
	longest map[kmsg.Key]time.Duration // only for the test's log
	failed  map[kmsg.Key]error         // connections that ended before the response
}

func newResponses() *responses {
	r := &responses{}
	r.reset()
	return r
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (r *responses) OnBrokerE2E(_ kgo.BrokerMetadata, apiKey int16, e2e kgo.BrokerE2E) {
	key, sent := kmsg.Key(apiKey), time.Now().Add(-e2e.DurationE2E())
	r.mu.Lock()
	defer r.mu.Unlock()
	switch err := e2e.Err(); {
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded): // the client gave the request up
	case err != nil:
		r.failed[key] = err
	case sent.After(r.since):
		r.count[key]++
		// Responses come in order, so this is the wait since the previous response.
		r.longest[key] = max(r.longest[key], e2e.TimeToRead)
	}
}

func (r *responses) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.since = time.Now()
	r.count, r.longest, r.failed = map[kmsg.Key]int{}, map[kmsg.Key]time.Duration{}, map[kmsg.Key]error{}
}

// await waits for n responses of an API.
func (r *responses) await(t *testing.T, key kmsg.Key, n int) {
	t.Helper()
	require.Eventually(t, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.count[key] >= n
	}, patience, 10*time.Millisecond, "too few %s responses", key.Name())
}

// noneFailed fails the test if a request got no response, and logs the longest waits.
func (r *responses) noneFailed(t *testing.T) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	var waits []string
	for _, key := range slices.Sorted(maps.Keys(r.longest)) {
		waits = append(waits, fmt.Sprintf("%s %v", key.Name(), r.longest[key].Round(time.Millisecond)))
	}
	t.Logf("longest waits for a response: %s", strings.Join(waits, ", "))
	require.Empty(t, r.failed, "requests without a response")
}

// probe sends, once each, the requests that the load does not always send during a pause. Each must get a
// response, and the commit must not be acknowledged.
func (s *scene) probe() {
	s.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.gateway.addr), kgo.RequestTimeoutOverhead(patience))
	require.NoError(s.t, err)
	defer client.Close()
	broker := client.SeedBrokers()[0]

	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group = "probe"
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: once, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}}
	committed, err := commit.RequestWith(s.t.Context(), broker)
	require.NoError(s.t, err)
	require.True(s.t, kerr.IsRetriable(kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode)), "%+v", committed)

	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey, find.CoordinatorKeys = "probe", []string{"probe"}
	for _, request := range []kmsg.Request{find, kmsg.NewPtrMetadataRequest()} {
		_, err := broker.Request(s.t.Context(), request)
		require.NoError(s.t, err, kmsg.NameForKey(request.Key()))
	}
}

// TestPause stops Iggy where it stands, under load. Requests get responses while Iggy is still paused, the
// group does not rebalance, and everything continues when Iggy does.
func TestPause(t *testing.T) { testPause(t, realServer) }

func testPause(t *testing.T, with servers) {
	with.eachCoordinator(t, func(t *testing.T, iggy iggytest.Server, coordinator string) {
		got := newResponses()
		s := startScene(t, iggy, coordinator, kgo.WithHooks(got))
		s.steady()
		s.progress("the start") // a member that still has to list offsets would send no Fetch during the pause
		lost := s.group.lost()
		before := [2]int{s.producers[0].total(), s.producers[1].total()}
		iggy.Pause()
		got.reset()
		over := time.After(pause(t))
		s.probe()
		got.await(t, kmsg.Produce, 1)
		got.await(t, kmsg.Fetch, 1)
		got.await(t, kmsg.Heartbeat, 4)
		<-over
		during := [2]int{s.producers[0].total(), s.producers[1].total()}
		iggy.Resume()
		acked, consumed := s.progress("the pause")
		t.Logf("paused %v (%d and %d records were on their way): all partitions took records %v after it, and handed them out after %v",
			pause(t), during[0]-before[0], during[1]-before[1], acked, consumed)
		got.noneFailed(t)
		require.Equal(t, lost, s.group.lost(), "partitions that members lost: the group has rebalanced")
		s.end()
	})
}

// TestPauseAmidRebalance has a member join while Iggy is paused, of which nothing can
// be saved. The join gets a response during the pause, the members keep their IDs,
// and the new member gets its partitions when Iggy resumes.
func TestPauseAmidRebalance(t *testing.T) { testPauseAmidRebalance(t, realServer) }

func testPauseAmidRebalance(t *testing.T, with servers) {
	with(t, func(t *testing.T, iggy iggytest.Server) {
		got := newResponses()
		s := startScene(t, iggy, durable, kgo.WithHooks(got))
		s.steady()
		members := s.group.members()
		iggy.Pause()
		got.reset()
		s.group.join()
		over := time.After(pause(t))
		got.await(t, kmsg.JoinGroup, 2) // the first only gives the new member its ID
		<-over
		got.noneFailed(t)
		iggy.Resume()
		began := time.Now()
		s.shared(3)
		t.Logf("a member that had joined in a pause of %v had its share %v after it", pause(t), time.Since(began))
		require.Subset(t, s.group.members(), members, "members that were not known any more")
		s.progress("the pause")
		s.end()
	})
}

// steady waits until both members have shared the partitions, and nothing moves any more.
func (s *scene) steady() {
	s.t.Helper()
	s.shared(2)
}

// shared is steady for so many members.
func (s *scene) shared(members int) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		group := s.observer.Describe(s.t, s.group.group, once)
		return group.State == "Stable" && len(group.Members) == members && s.group.settled(members)
	}, patience, 10*time.Millisecond, "the members do not share the partitions")
}
