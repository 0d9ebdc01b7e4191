package failover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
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
	}, timeout, 10*time.Millisecond, "too few %s responses", key.Name())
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
	client, err := kgo.NewClient(kgo.SeedBrokers(s.lone.addr), kgo.RequestTimeoutOverhead(timeout))
	require.NoError(s.t, err)
	defer client.Close()
	broker := client.SeedBrokers()[0]

	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group = "probe"
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}}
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

// minimumPause is how long Iggy stays paused, even if all responses come sooner.
func minimumPause(t *testing.T) time.Duration {
	d, err := time.ParseDuration(cmp.Or(os.Getenv("KAFKA_GATEWAY_TEST_PAUSE"), "5s"))
	require.NoError(t, err, "KAFKA_GATEWAY_TEST_PAUSE")
	return d
}

// TestPause stops Iggy where it stands, under load. Requests get responses while Iggy is still paused, the
// group does not rebalance, and everything continues when Iggy does.
func TestPause(t *testing.T) { testPause(t, realServer) }

func testPause(t *testing.T, start iggytest.Start) {
	eachCoordinator(t, func(t *testing.T, coordinator string) {
		got := newResponses()
		s := startBasic(t, start(t, iggytest.NoFsync()), coordinator, kgo.WithHooks(got))
		s.basic.AwaitProgress(t) // a member that still has to list offsets would send no Fetch during the pause
		revoked := s.basic.Generations.Revoked()
		s.survive("server: SIGSTOP", func() {
			s.server.Pause()
			defer s.server.Resume()
			got.reset()
			over := time.After(minimumPause(t))
			s.probe()
			got.await(t, kmsg.Produce, 1)
			got.await(t, kmsg.Fetch, 1)
			got.await(t, kmsg.Heartbeat, 4)
			<-over
		})
		got.noneFailed(t)
		require.Equal(t, revoked, s.basic.Generations.Revoked(), "the group has rebalanced")
		s.verify()
	})
}

// TestPauseAmidRebalance has a member join while Iggy is paused, of which nothing can
// be saved. The join gets a response during the pause, the members keep their IDs,
// and the new member gets its partitions when Iggy resumes.
func TestPauseAmidRebalance(t *testing.T) { testPauseAmidRebalance(t, realServer) }

func testPauseAmidRebalance(t *testing.T, start iggytest.Start) {
	got := newResponses()
	s := startBasic(t, start(t, iggytest.NoFsync()), "durable", kgo.WithHooks(got))
	members := s.basic.Generations.Members()
	s.survive("server: SIGSTOP", func() {
		s.server.Pause()
		defer s.server.Resume()
		got.reset()
		s.basic.AddMember()
		over := time.After(minimumPause(t))
		got.await(t, kmsg.JoinGroup, 2) // the first only gives the new member its ID
		<-over
		got.noneFailed(t)
	})
	s.awaitMembers(3)
	require.Subset(t, s.basic.Generations.Members(), members, "the coordinator has forgotten a member")
	s.verify()
}
