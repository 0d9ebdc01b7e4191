package journal

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

func peerAt(address string) func(*Options) {
	return func(o *Options) {
		standby(o)
		o.Mode, o.PeerAddress, o.Deployment = Controller, address, new(observer)
	}
}

func TestStoredFormatOfPeerLease(t *testing.T) {
	t.Parallel()
	r := record{kind: kindRenew, seq: 2, acked: 1, lease: Lease{
		Host: "h", PID: 7, Since: time.UnixMilli(1).UTC(), version: peerVersion, duration: 10 * time.Second, PeerAddress: "127.0.0.1:9095",
	}}
	stored, err := os.ReadFile("testdata/records/renew-v3.bin")
	require.NoError(t, err)
	require.Equal(t, stored, r.encode())
	decoded, err := decode(stored)
	require.NoError(t, err)
	require.Equal(t, r, decoded)
}

// Record version 3 appears with the first peer address, and outlives the mode and its generation.
func TestRecordVersionMarksSeveralGateways(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		first := func() byte { return s.only().messages[0].Payload[len(magic)] }
		cut := func(change func(*Options)) {
			before := s.names()
			j := open(t, s.connect(), change, func(o *Options) { o.FloorRecords = 5 })
			time.Sleep(time.Minute)
			require.NoError(t, j.Close())
			require.NotContains(t, s.names(), before[0])
		}
		reopen(t, s)
		cut(standby)
		require.EqualValues(t, extendedVersion, first())
		reopen(t, s, peerAt("a:1"))
		cut(standby)
		require.EqualValues(t, peerVersion, first())
		cut(func(*Options) {})
		require.EqualValues(t, peerVersion, first())
	})
}

func TestFollowerNamesTheHolder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		first := open(t, s.connect(), peerAt("a:1"))
		second := standBy(t, s.connect(), standby)
		time.Sleep(lease.PollInterval / 2) // so that second polls before the observer
		var follower Follower
		_, _, replaced := follower.Holder()
		standBy(t, s.connect(), peerAt("c:1"), func(o *Options) { o.Follower = &follower })
		<-replaced
		id, address, replaced := follower.Holder()
		require.Equal(t, first.Holder(), id)
		require.Equal(t, "a:1", address)

		require.NoError(t, first.Close())
		next := <-second
		defer next.Close()
		<-replaced
		id, address, _ = follower.Holder()
		require.Equal(t, next.Holder(), id)
		require.Empty(t, address, "the new holder is the only active gateway")
	})
}

// A member has to renew its lease with the winner, however long it takes to read the journal again.
func TestLoserOfAClaimNamesTheWinnerAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		first := open(t, s.connect(), peerAt("a:1"))
		slow, claiming, overtaken, claimed := s.connect(), make(chan struct{}), make(chan struct{}), false
		slow.fault = func(_ int, op string) fault {
			if op == "send" && !claimed {
				claimed = true
				close(claiming)
				<-overtaken
			}
			if op == "stream" && claimed { // the first request of a replay
				return before
			}
			return ok
		}
		var follower Follower
		standBy(t, slow, peerAt("b:1"), func(o *Options) { o.Follower = &follower })
		require.NoError(t, first.Close())
		<-claiming
		winner := open(t, s.connect(), peerAt("c:1"))
		defer winner.Close()
		close(overtaken)
		synctest.Wait()
		id, address, _ := follower.Holder()
		require.Equal(t, "c:1", address)
		require.Equal(t, winner.Holder(), id)
	})
}

// A watcher that applies what it gets has the journal's content, whatever the server does.
func TestWatchFollowsTheContent(t *testing.T) {
	t.Parallel()
	for keep := range 8 {
		synctest.Test(t, func(t *testing.T) {
			s := newFakeServer()
			c := s.connect()
			j := open(t, c)
			commit := func(changes ...Change) { require.NoError(t, j.Commit(t.Context(), changes)) }
			commit(Change{"before", []byte("1")}, Change{"deleted", []byte("1")})
			watched := map[string]string{}
			j.Watch(func(changes []Change) {
				for _, c := range changes {
					if watched[c.Key] = string(c.Value); c.Value == nil {
						delete(watched, c.Key)
					}
				}
			})
			for i := range 12 {
				if topic := s.only(); i == 8 {
					topic.messages = topic.messages[:keep]
				}
				next := []fault{ok, lostAfter, lostLate}[i%3]
				c.mu.Lock()
				c.fault = func(int, string) (f fault) {
					f, next = next, ok
					return f
				}
				c.mu.Unlock()
				commit(Change{"n", []byte{byte(i)}}, Change{Key: "deleted"}, Change{"empty", []byte{}})
				require.Equal(t, all(j), watched)
			}
			j.Watch(nil)
			commit(Change{"after", []byte("1")})
			require.NotContains(t, watched, "after")
			require.NoError(t, j.Close())
		})
	}
}
