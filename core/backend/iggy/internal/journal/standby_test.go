package journal

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

const testLease = 4 * time.Second

func standby(o *Options) { o.Mode, o.LeaseTime = Standby, testLease }

// standBy opens a journal in the background.
func standBy(t *testing.T, c driver.Storage, change ...func(*Options)) <-chan *Journal {
	o := options()
	standby(&o)
	for _, f := range change {
		f(&o)
	}
	active := make(chan *Journal, 1)
	go func() {
		if j, err := Open(t.Context(), c, o); err == nil {
			active <- j
		} else if t.Context().Err() == nil {
			t.Error(err)
			close(active)
		}
	}()
	synctest.Wait()
	return active
}

func TestStandbyTakesOverAfterRelease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		first := open(t, s.connect(), standby, func(o *Options) { o.Host, o.FloorRecords = "first", 5 })
		var follower Follower
		second := standBy(t, s.connect(), func(o *Options) { o.Follower = &follower })
		third := standBy(t, s.connect())
		for i := range 1000 { // through many generations
			set(t, first, "a", fmt.Sprint(i))
			time.Sleep(time.Second)
		}
		require.Empty(t, second)
		require.Empty(t, third)
		owner, ok := follower.Owner(time.Second)
		require.True(t, ok)
		require.Equal(t, "first", owner.Host)

		for _, last := range []bool{false, true} {
			require.NoError(t, first.Close())
			time.Sleep(2 * lease.PollInterval)
			require.Equal(t, 1, len(second)+len(third), "exactly one takes over")
			select {
			case first = <-second:
			case first = <-third:
			}
			require.Equal(t, map[string]string{"a": "999"}, all(first))
			if time.Sleep(time.Minute); last {
				require.NoError(t, first.Close())
			}
		}
	})
}

// The owner's lease time counts, and the owner gives up before anybody can claim the lease.
func TestOwnerStopsBeforeTheTakeover(t *testing.T) {
	t.Parallel()
	for name, candidate := range map[string]func(*Options){
		"standby":         standby,
		"shorter lease":   func(o *Options) { o.Mode, o.LeaseTime = Standby, time.Second },
		"without standby": func(o *Options) { o.Mode, o.TTL = Untimed, time.Second },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFakeServer()
				c := s.connect()
				former := open(t, c, standby)
				set(t, former, "a", "1")
				c.die() // the server no longer lists it, which proves nothing
				began := time.Now()
				active := standBy(t, s.connect(), candidate)

				<-former.Lost()
				require.Less(t, time.Since(began), testLease)
				require.ErrorIs(t, former.Err(), errExpired)
				j := <-active
				require.InDelta(t, testLease, time.Since(began), float64(ownerPollInterval))
				require.GreaterOrEqual(t, time.Since(began), testLease)

				c.setDead(false)
				require.ErrorIs(t, former.Current(t.Context()), backend.ErrUnavailable)
				require.ErrorIs(t, former.Commit(t.Context(), []Change{{"a", []byte("2")}}), backend.ErrUnavailable)
				require.Error(t, former.Close())
				require.NoError(t, j.Close())
				require.Equal(t, map[string]string{"a": "1"}, reopen(t, s))
			})
		})
	}
}

// A commit that is stored while its owner is paused is not acknowledged.
func TestNoAcknowledgementAfterTheLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &slowClient{fakeClient: newFakeServer().connect()}
		j := open(t, c, standby)
		synctest.Wait()
		c.delay = testLease
		require.ErrorIs(t, j.Commit(t.Context(), []Change{{"a", []byte("1")}}), backend.ErrOutcomeUnknown)
		require.Error(t, j.Close())
	})
}

// A standby leaves the lease to a live gateway without standby mode, whose renewals are rare.
func TestStandbyBesideUntimedOwner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		owner := open(t, s.connect())
		active := standBy(t, s.connect(), func(o *Options) { o.LeaseTime = time.Second })
		time.Sleep(10 * time.Minute)
		require.NoError(t, owner.Close())
		require.NoError(t, (<-active).Close())
	})
}

// Writing a generation can take longer than the lease.
func TestLeaseOutlastsALongCut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		j := open(t, &slowClient{fakeClient: s.connect(), delay: testLease / 10}, standby, func(o *Options) { o.FloorRecords, o.Patience = 1, time.Hour })
		active := standBy(t, s.connect())
		for i := range 15 {
			set(t, j, fmt.Sprint(i), strings.Repeat("v", chunkSize))
		}
		time.Sleep(2 * time.Minute)
		require.NotContains(t, s.names(), topicName(1))
		require.NoError(t, j.Close())
		require.NoError(t, (<-active).Close())
	})
}

// Record version 2 appears with the first timed lease, and outlives its generation.
func TestRecordVersionMarksTimedLeases(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		newest := func() (version byte) {
			for _, m := range s.only().messages {
				version = max(version, m.Payload[len(magic)])
			}
			return version
		}
		reopen(t, s)
		require.EqualValues(t, recordVersion, newest())
		reopen(t, s, standby)
		require.EqualValues(t, extendedVersion, newest())

		j := open(t, s.connect(), func(o *Options) { o.FloorRecords = 5 })
		time.Sleep(time.Minute)
		require.NoError(t, j.Close())
		require.NotContains(t, s.names(), topicName(1))
		require.EqualValues(t, extendedVersion, newest())
	})
}

func TestStoredFormatOfTimedLease(t *testing.T) {
	t.Parallel()
	r := record{kind: kindRenew, seq: 2, acked: 1, lease: Lease{Host: "h", PID: 7, Since: time.UnixMilli(1).UTC(), version: extendedVersion, duration: 10 * time.Second}}
	stored, err := hex.DecodeString("4b474a026ff693030300000000000000000000000000000000020000000000000001000000000000000168070200904e")
	require.NoError(t, err)
	require.Equal(t, stored, r.encode())
	decoded, err := decode(stored)
	require.NoError(t, err)
	require.Equal(t, r, decoded)
}

func TestStandbyEndsWithItsContext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		owner := open(t, s.connect(), standby)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		o := options()
		standby(&o)
		_, err := Open(ctx, s.connect(), o)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NoError(t, owner.Close())
	})
}

// A gateway that is stopped between its claim and the end of Open does not delay the next one.
func TestInterruptedOpenReleasesTheLease(t *testing.T) {
	t.Parallel()
	for _, claim := range []fault{ok, lostAfter} {
		synctest.Test(t, func(t *testing.T) {
			s := newFakeServer()
			reopen(t, s, standby)
			ctx, cancel := context.WithCancel(t.Context())
			c, claimed := s.connect(), false
			c.fault = func(_ int, op string) fault {
				switch {
				case op != "send" || ctx.Err() != nil:
					return ok
				case claimed:
					cancel()
					return before
				case claim == lostAfter:
					cancel()
				}
				claimed = true
				return claim
			}
			o := options()
			standby(&o)
			_, err := Open(ctx, cancelable(c), o)
			require.Error(t, err)

			began := time.Now()
			reopen(t, s, standby)
			require.Less(t, time.Since(began), testLease)
		})
	}
}

// cancelable makes a client stop waiting for an outcome once its context has ended.
func cancelable(c *fakeClient) *fakeClient {
	c.settle = func(ctx context.Context) error { return cmp.Or(ctx.Err(), c.awaitLate(ctx)) }
	return c
}

// The log looks released, but the owner whose claim is lost still counts on its lease.
func TestStandbyWaitsAfterALostClaim(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		reopen(t, s, standby)
		released := len(s.only().messages)
		owner := open(t, s.connect(), standby)
		set(t, owner, "a", "1")
		active := standBy(t, s.connect())
		log := s.only()
		s.mu.Lock()
		log.messages = log.messages[:released]
		s.mu.Unlock()

		time.Sleep(time.Minute)
		require.Empty(t, active)
		require.NoError(t, owner.Close())
		j := <-active
		require.Equal(t, map[string]string{"a": "1"}, all(j))
		require.NoError(t, j.Close())
	})
}
