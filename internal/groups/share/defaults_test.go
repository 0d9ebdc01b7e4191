package share

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
	"github.com/iggykafka/gateway/internal/groups/share/window"
	"github.com/iggykafka/gateway/internal/requests"
)

func TestAnOutageDropsNoJob(t *testing.T) {
	for _, deadLetterTopic := range []string{"", "dlq.misspelt"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, groupconfig.Values{"errors.deadletterqueue.topic.name": deadLetterTopic})
			f.produce("a")
			for count := 1; count <= 6; count++ {
				f.acquires(fmt.Sprintf("[{{0 0} %d}]", count))
				require.NoError(t, f.ack(0, 0, window.Release))
			}
			require.Empty(t, f.fetch(time.Second).Acquired)
			f.restart()
			position := f.Positions(t.Context(), member.Group, f.jobs)[0]
			require.Equal(t, Position{Lag: 1, Kept: 1, FirstWaiting: 1, End: 1, retryRoom: 1000, instance: position.instance}, position)
			f.acquires("[{{0 0} 7}]")
		})
	}
}

func TestANewGroupStartsAfterTheLastFinishedRecord(t *testing.T) {
	commit := func(offset int64) func(*fixture) {
		return func(f *fixture) {
			commits := []backend.Commit{{Partition: f.jobs, CommittedOffset: backend.CommittedOffset{Offset: offset}}}
			require.NoError(f.t, f.store.CommitOffsets(f.t.Context(), "consumers", commits))
		}
	}
	for name, c := range map[string]struct {
		reset   string
		prepare func(*fixture)
		start   int64
	}{
		"no progress":             {"", commit(0), 0},
		"a commit":                {"", commit(1), 1},
		"the shown default":       {"unread", commit(1), 1},
		"a commit beyond the end": {"", commit(9), 2},
		"a chosen beginning":      {"earliest", commit(1), 0},
		"a chosen end":            {"latest", commit(0), 2},
		"an accepted record": {"", func(f *fixture) {
			f.acquires("[{{0 1} 1}]")
			require.NoError(f.t, f.ack(1, 1, window.Accept))
		}, 2},
		"a group that has moved back": {"", func(f *fixture) {
			f.acquires("[{{0 1} 1}]")
			require.NoError(f.t, f.ack(0, 1, window.Accept))
			require.NoError(f.t, f.Reset(f.t.Context(), member.Group, f.topic("jobs"), map[int32]int64{0: 1}))
		}, 1},
		"a deleted group": {"", func(f *fixture) {
			require.Zero(f.t, f.startOf("other"))
			f.acquires("[{{0 1} 1}]")
			require.NoError(f.t, f.ack(0, 1, window.Accept))
			_, err := f.Delete(f.t.Context(), member.Group)
			require.NoError(f.t, err)
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, groupconfig.Values{"share.auto.offset.reset": c.reset})
			f.produce("a", "b")
			c.prepare(f)
			require.Equal(t, c.start, f.startOf("new"))
		})
	}
}

// startOf lets a group begin to read, and returns its start offset.
func (f *fixture) startOf(group string) int64 {
	_, err := f.Fetch(f.t.Context(), handler.Call{}, FetchRequest{Member: Member{group, "m"}, Partitions: []backend.Partition{f.jobs}})
	require.NoError(f.t, err)
	return f.Positions(f.t.Context(), group, f.jobs)[0].Start
}

func TestDeletedJobsCountAsDropped(t *testing.T) {
	f := newFixture(t, nil)
	logs := f.observeLog()
	f.produce("running")
	f.acquires("[{{0 0} 1}]")
	f.produce("a", "b")
	_, err := f.store.DeleteRecords(t.Context(), f.jobs, 3)
	require.NoError(t, err)
	require.Empty(t, f.fetch(0).Acquired)

	topic, err := f.store.TopicByID(t.Context(), f.jobs.Topic)
	require.NoError(t, err)
	require.NoError(t, f.Reset(t.Context(), member.Group, topic, map[int32]int64{0: 0}))
	require.Empty(t, f.fetch(0).Acquired)
	f.Stop()
	require.EqualValues(t, 2, testutil.ToFloat64(f.losses.dropped))
	require.Equal(t, []string{"g jobs/0 1-2 (2)"}, lossLines(logs, lostToRetention))
}

func TestASessionOnANewConnectionFreesTheLocks(t *testing.T) {
	f := newFixture(t, nil)
	open := func(conn context.Context) {
		_, err := f.Sessions.Open(conn, context.Background(), member, nil)
		require.NoError(t, err)
	}
	open(t.Context())
	f.produce("a")
	f.acquires("[{{0 0} 1}]")
	open(t.Context())
	require.Empty(t, f.fetch(0).Acquired)
	other, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	open(other)
	f.acquires("[{{0 0} 2}]")
}

type idleSocket struct {
	requests.Socket
	expected []time.Duration
}

func (s *idleSocket) ExpectSilence(d time.Duration) { s.expected = append(s.expected, d) }

func TestOnlyAJobPostponesTheIdleTimeout(t *testing.T) {
	f, socket := newFixture(t, nil), &idleSocket{}
	f.produce("a")
	for range 2 {
		req := FetchRequest{Member: member, Partitions: []backend.Partition{f.jobs}, MaxBytes: 1 << 20, MaxRecords: 1}
		_, err := f.Fetch(requests.WithSocket(t.Context(), socket), handler.Call{}, req)
		require.NoError(t, err)
	}
	require.Equal(t, []time.Duration{5 * time.Minute}, socket.expected)
}
