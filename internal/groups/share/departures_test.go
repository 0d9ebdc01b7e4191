package share

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// worker is a member with a session on its own connection.
type worker struct {
	f *fixture
	Member
	conn       context.Context
	disconnect context.CancelFunc
	call       handler.Call
	minBytes   int64
}

func (f *fixture) connect(drain context.Context, id string) *worker {
	w := &worker{f: f, Member: Member{member.Group, id}, call: handler.Call{Drain: drain}}
	w.conn, w.disconnect = context.WithCancel(f.t.Context())
	_, err := f.Sessions.Open(w.conn, drain, w.Member, nil)
	require.NoError(f.t, err)
	return w
}

// poll starts a fetch for one record, and returns when that sleeps or has ended. The channel gets what it acquires.
func (w *worker) poll(wait time.Duration) <-chan string {
	acquired := make(chan string, 1)
	go func() {
		fetched, err := w.f.Fetch(w.conn, w.call, FetchRequest{
			Member: w.Member, Partitions: []backend.Partition{w.f.jobs},
			MinBytes: w.minBytes, MaxBytes: 1 << 20, MaxRecords: 1, Exact: true, MaxWait: wait,
		})
		if assert.NoError(w.f.t, err) {
			acquired <- fmt.Sprint(fetched[0].Acquired)
		}
	}()
	synctest.Wait()
	return acquired
}

// waysToLeave end the session of a worker that holds offset 0.
var waysToLeave = map[string]func(*worker){
	"close":      func(w *worker) { w.f.Sessions.Close(w.Member) },
	"disconnect": func(w *worker) { w.disconnect() },
	"release in the last request": func(w *worker) {
		_, err := w.f.AcknowledgeLast(w.Member, w.f.jobs, []window.Ack{{Type: window.Release}})
		require.NoError(w.f.t, err)
		synctest.Wait()
		w.f.Sessions.Close(w.Member)
	},
}

func TestWorkersThatStopTogetherUseUpOneDelivery(t *testing.T) {
	for way, leave := range waysToLeave {
		t.Run(way, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, nil)
				first := f.connect(t.Context(), "first")
				f.produce("a")
				require.Equal(t, "[{{0 0} 1}]", <-first.poll(0))
				var polls []<-chan string
				for i := range 10 {
					polls = append(polls, f.connect(t.Context(), fmt.Sprint(i)).poll(time.Hour))
				}
				leave(first)
				time.Sleep(2 * tick)
				for _, acquired := range polls {
					require.Len(t, acquired, 1, "it has stopped waiting")
					require.Equal(t, "[]", <-acquired)
				}
				require.Equal(t, "[{{0 0} 2}]", <-f.connect(t.Context(), "stays").poll(0))
			})
		})
	}
}

func TestJobThatCrashesItsWorkersReachesTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, nil)
		f.produce("a")
		for delivery := 1; delivery <= 10; delivery++ {
			w := f.connect(t.Context(), fmt.Sprint(delivery))
			if delivery > 3 {
				require.Equal(t, "[]", <-w.poll(0), "it waits for the workers that may still be closing")
			}
			require.Equal(t, fmt.Sprintf("[{{0 0} %d}]", delivery), <-w.poll(time.Hour))
			w.disconnect()
			synctest.Wait()
		}
		f.lists("0 dead-letter failed 10")
		require.Zero(t, f.Positions(t.Context(), member.Group, f.jobs)[0].Lag)
	})
}

func TestReconnectingWorkerStarvesNobody(t *testing.T) {
	for _, minBytes := range []int64{1, 1 << 19} {
		for _, takesJobs := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, groupconfig.Values{"share.delivery.count.limit": "10"})
				steady := f.connect(t.Context(), "steady")
				steady.minBytes = minBytes
				acquired := steady.poll(time.Second)
				f.produce("a", "b")
				for range 20 {
					looping := f.connect(t.Context(), "looping")
					if takesJobs {
						<-looping.poll(0)
					}
					looping.disconnect()
					time.Sleep(100 * time.Millisecond)
				}
				require.NotEqual(t, "[]", <-acquired, "min bytes %d, takes jobs: %t", minBytes, takesJobs)
			})
		}
	}
}

func TestShutdownUsesUpNoDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, groupconfig.Values{"share.delivery.count.limit": "2"})
		drain, beginShutdown := context.WithCancel(t.Context())
		f.produce("a")
		f.acquires("[{{0 0} 1}]")
		require.NoError(t, f.ack(0, 0, window.Release))
		busy, idle := f.connect(drain, "busy"), f.connect(drain, "idle")
		require.Equal(t, "[{{0 0} 2}]", <-busy.poll(0), "its last delivery")
		waiting := idle.poll(time.Hour)

		beginShutdown()
		busy.disconnect()
		require.Equal(t, "[]", <-waiting)
		synctest.Wait()
		require.Equal(t, "[]", <-idle.poll(time.Hour))
		time.Sleep(time.Hour) // a slow shutdown outlasts the lock
		f.restart()
		f.acquires("[{{0 0} 2}]")
	})
}

func TestShutdownDuringAReadAcquiresNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, nil)
		drain, beginShutdown := context.WithCancel(t.Context())
		defer beginShutdown()
		f.produce("a")
		f.store.beforeRead = func() error {
			beginShutdown()
			return nil
		}
		require.Equal(t, "[]", <-f.connect(drain, "w").poll(time.Hour))
	})
}
