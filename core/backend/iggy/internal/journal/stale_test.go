package journal

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v08"
)

// slowClient delays the responses to sends.
type slowClient struct {
	*fakeClient
	delay time.Duration
}

func (c *slowClient) Send(ctx context.Context, t driver.Topic, partition uint32, runs ...*driver.Run) (driver.Receipt, error) {
	defer time.Sleep(c.delay)
	return c.fakeClient.Send(ctx, t, partition, runs...)
}

// laggingCluster has polls that lack recent records, and sends that are stored much later
// than their sender gave them up. One goroutine uses it at a time.
type laggingCluster struct {
	driver.Storage
	server  *fakeServer
	random  *rand.Rand
	synced  map[driver.Topic]uint64 // no poll shows less
	pending []func()
}

func newLaggingCluster(s *fakeServer, seed uint64) *laggingCluster {
	return &laggingCluster{Storage: s.connect(), server: s, random: rand.New(rand.NewPCG(seed, 0)), synced: map[driver.Topic]uint64{}}
}

func (c *laggingCluster) Capabilities() driver.Capabilities {
	return driver.Capabilities{Layout: v08.Layout{}, StaleReads: true, SparseOffsets: true, Barrier: c}
}

func (c *laggingCluster) end(t driver.Topic) uint64 {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	if topic, err := c.server.topic(t); err == nil {
		return uint64(len(topic.messages))
	}
	return 0
}

func (c *laggingCluster) Sync(_ context.Context, t driver.Topic, _ uint32) error {
	c.synced[t] = c.end(t)
	return nil
}

func (c *laggingCluster) Send(ctx context.Context, t driver.Topic, _ uint32, runs ...*driver.Run) (driver.Receipt, error) {
	if len(c.pending) > 0 && c.random.IntN(3) == 0 {
		c.pending[0]()
		c.pending = c.pending[1:]
	}
	sent := copyRuns(runs)
	store := func() { _, _ = c.Storage.Send(ctx, t, 0, sent) }
	switch c.random.IntN(8) {
	case 0:
		c.pending = append(c.pending, store)
	case 1:
		store()
	case 2:
		return driver.Receipt{}, backend.ErrUnavailable
	default:
		base := c.end(t)
		_, err := c.Storage.Send(ctx, t, 0, runs...)
		return driver.Receipt{BaseOffset: base, HasOffset: true}, err
	}
	return driver.Receipt{}, &driver.Unanswered{Settle: func(context.Context) error { return nil }}
}

func (c *laggingCluster) Poll(ctx context.Context, t driver.Topic, _ uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	p, err := c.Storage.Poll(ctx, t, 0, from, count)
	end := c.end(t)
	if c.random.IntN(3) == 0 {
		end = min(end, max(c.synced[t], end-min(end, c.random.Uint64N(5))))
	}
	for len(p.Messages) > 0 && p.Messages[len(p.Messages)-1].Header.Offset >= end {
		p.Messages = p.Messages[:len(p.Messages)-1]
	}
	return driver.Polled{Current: max(end, 1) - 1, Messages: p.Messages}, err
}

func openCluster(t *testing.T, c *laggingCluster, floorRecords int64) *Journal {
	o := options()
	o.Mode, o.LeaseTime, o.Patience, o.FloorRecords = Timed, time.Minute, time.Hour, floorRecords
	j, err := Open(t.Context(), c, o)
	require.NoError(t, err)
	return j
}

// Exactly the acknowledged commits are stored, and stale polls never cause a rewrite.
func TestLaggingCluster(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			s := newFakeServer()
			c, want := newLaggingCluster(s, seed), map[string]string{}
			floor := []int64{1 << 20, 10}[seed%2]
			for owner := range 4 {
				j := openCluster(t, c, floor)
				require.Equal(t, want, all(j), "seed %d", seed)
				for i := range 20 {
					key, value := fmt.Sprint(i%3), fmt.Sprint(owner, "/", i)
					if err := j.Commit(t.Context(), []Change{{key, []byte(value)}}); err == nil {
						want[key] = value
					} else {
						require.ErrorIs(t, err, backend.ErrUnavailable, "seed %d", seed)
					}
					require.Equal(t, want, all(j), "seed %d", seed)
				}
				require.NoError(t, j.Close())
			}
			if seed%2 == 0 {
				require.Equal(t, []string{topicName(1)}, s.names(), "seed %d", seed)
			}
		})
	}
}

func TestClusterLosesTheJournalsEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		c := newLaggingCluster(s, 1)
		j := openCluster(t, c, 1<<20)
		commit := func(key string) {
			for j.Commit(t.Context(), []Change{{key, []byte("v")}}) != nil {
				require.NoError(t, j.Err())
			}
		}
		for i := range 20 {
			commit(fmt.Sprint(i))
		}
		synctest.Wait()
		topic := s.only()
		topic.messages = topic.messages[:len(topic.messages)/2]
		commit("last")
		require.NoError(t, j.Close())
		j = openCluster(t, c, 1<<20)
		require.Len(t, all(j), 21)
		require.NoError(t, j.Close())
	})
}
