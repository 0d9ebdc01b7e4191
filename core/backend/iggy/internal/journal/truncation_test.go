package journal

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// interceptor passes the first record of each send to a function, which calls send to store them all.
type interceptor struct {
	*fakeClient
	intercept func(first record, send func())
}

func (c interceptor) Send(ctx context.Context, t driver.Topic, partition uint32, runs ...*driver.Run) (receipt driver.Receipt, err error) {
	first, err := decode(runs[0].Messages()[0].Payload)
	if err == nil {
		c.intercept(first, func() { receipt, err = c.fakeClient.Send(ctx, t, partition, runs...) })
	}
	return receipt, err
}

// The server loses the end of a new generation just after the seal, and the owner crashes some sends
// later. The old generation has every commit, so a successor must not start without one.
func TestNewGenerationLosesItsEnd(t *testing.T) {
	t.Parallel()
	const whole, repaired = 5, 12
	for kept := range whole + 1 {
		for sends := range repaired + 1 {
			t.Run(fmt.Sprintf("%d records, %d sends", kept, sends), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newFakeServer()
					acknowledged := commitUntilCrash(t, s, kept, sends)
					j, err := Open(t.Context(), s.connect(), options())
					if err != nil && kept < whole && sends < repaired {
						require.ErrorIs(t, err, backend.ErrStorage)
						return
					}
					require.NoError(t, err)
					defer j.Close()
					stored, err := strconv.Atoi(all(j)["count"])
					require.NoError(t, err)
					require.GreaterOrEqual(t, stored, acknowledged)
				})
			})
		}
	}
}

// commitUntilCrash returns the last acknowledged value of the key "count".
func commitUntilCrash(t *testing.T, s *fakeServer, kept, sends int) (acknowledged int) {
	c, sealed := s.connect(), false
	j := open(t, interceptor{c, func(first record, send func()) {
		time.Sleep(time.Millisecond) // the next commit is queued meanwhile
		send()
		if sealed {
			sends--
		} else if sealed = first.kind == kindSeal; sealed {
			s.mu.Lock()
			next := s.streams[testStream][topicName(first.number)]
			next.messages = next.messages[:min(kept, len(next.messages))]
			s.mu.Unlock()
		}
		if sealed && sends == 0 {
			c.die()
		}
	}}, func(o *Options) { o.FloorRecords = 20 })
	defer j.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for j.Commit(ctx, []Change{{"count", fmt.Append(nil, acknowledged+1)}}) == nil {
		acknowledged++
	}
	return acknowledged
}

// The record that voids a member's claim also shows that an earlier one is lost.
func TestRetriedClaimChecksForLostRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		c := s.connect()
		former := open(t, c, peerAt("a:1"))
		c.die()
		require.NoError(t, former.Close())
		last := former.log.state
		late := record{kind: kindRenew, owner: former.Holder(), seq: last.seq + 2, acked: last.seq + 1, lease: last.lease}

		o := options()
		peerAt("b:1")(&o)
		var once sync.Once
		j, err := Open(t.Context(), interceptor{s.connect(), func(_ record, send func()) {
			once.Do(func() {
				require.NoError(t, sendPayload(t.Context(), s.connect(), 1, late.encode()))
			})
			send()
		}}, o)
		if err == nil {
			defer j.Close()
		}
		require.ErrorContains(t, err, "has lost 1 records")
	})
}

// The server stops between a send and the poll that verifies it, and may lose the long grace.
func TestFailedPollEndsALongGrace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, stopped := newFakeServer().connect(), make(chan struct{})
		var stop atomic.Bool
		j := open(t, interceptor{c, func(_ record, send func()) {
			time.Sleep(slowWriteTime)
			if send(); stop.Swap(false) {
				c.setDead(true)
				close(stopped)
			}
		}}, withGrace)
		defer j.Close()
		time.Sleep(2 * testLease)
		require.True(t, j.Confirmed())
		stop.Store(true)
		<-stopped
		synctest.Wait()
		require.NoError(t, j.Err())
		require.False(t, j.Confirmed())
	})
}
