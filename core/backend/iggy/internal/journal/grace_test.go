package journal

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
)

const testGrace = testLease / 8

// withGrace gives a grace to a standby, or to a gateway for which peerAt has been applied.
func withGrace(o *Options) {
	o.Mode = max(o.Mode, Standby)
	o.LeaseTime, o.Grace, o.Renew = testLease, testGrace, 0
}

// suspicious takes every owner for dead.
type suspicious struct{}

func (suspicious) Gone(context.Context, uuid.UUID, string) bool { return true }
func (suspicious) Observe(View, time.Time)                      {}

func TestStoredFormatOfTerms(t *testing.T) {
	t.Parallel()
	s := newState()
	s.owner = uuid.MustParse("01234567-89ab-cdef-0123-456789abcdef")
	const stored = `{"owner":"01234567-89ab-cdef-0123-456789abcdef","grace_ns":1250000000,"connections":["10.0.0.1:1"],"slow_write_ns":2000000000}`
	s.content.apply(appendChanges(nil, []Change{{"grace", []byte(stored)}}))
	got, ok := s.terms()
	require.True(t, ok)
	require.Equal(t, terms{s.owner, 1250 * time.Millisecond, []string{"10.0.0.1:1"}, 2 * time.Second}, got)

	s.content.apply(appendChanges(nil, []Change{{"grace", []byte("v2:" + stored)}}))
	_, ok = s.terms()
	require.False(t, ok, "a newer version makes the standby wait for the whole lease")
}

// The owner is only cut off, and the server no longer lists it.
func TestSuspectedOwnerStopsBeforeTheTakeover(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		c := s.connect()
		former := open(t, c, withGrace)
		active := standBy(t, s.connect(), withGrace)
		time.Sleep(time.Minute)
		c.die()
		j := <-active
		require.NoError(t, former.Err(), "the takeover did not wait for the lease")
		impatient, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, former.Current(impatient), backend.ErrUnavailable)

		c.setDead(false)
		require.ErrorIs(t, former.Current(t.Context()), backend.ErrUnavailable)
		require.Error(t, former.Close())
		require.NoError(t, j.Close())
	})
}

func TestSuspicionAloneEndsNoLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		owner := open(t, s.connect(), peerAt("a:1"), withGrace)
		active := standBy(t, s.connect(), peerAt("b:1"), withGrace, func(o *Options) { o.Deployment = suspicious{} })
		time.Sleep(time.Minute)
		require.Empty(t, active)
		require.NoError(t, owner.Close())
		require.NoError(t, (<-active).Close())
	})
}

// An owner without a grace acts for its whole lease, and may leave the terms of an earlier owner in the journal.
func TestOwnerWithoutAGraceGetsItsWholeLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		require.NoError(t, open(t, s.connect(), withGrace).Close())
		c := s.connect()
		former := open(t, c, peerAt("a:1"))
		active := standBy(t, s.connect(), peerAt("b:1"), withGrace, func(o *Options) { o.Deployment = suspicious{} })
		c.die()
		<-former.Lost()
		require.Empty(t, active)
		require.NoError(t, (<-active).Close())
		require.Error(t, former.Close())
	})
}

// observer counts how often it is shown the content.
type observer struct{ shown atomic.Int32 }

func (*observer) Gone(context.Context, uuid.UUID, string) bool { return false }
func (o *observer) Observe(View, time.Time)                    { o.shown.Add(1) }

// The record that a standby has skipped may be the revocation of its lease as a member.
func TestContentWithASkippedRecordConfirmsNothing(t *testing.T) {
	t.Parallel()
	for _, skipped := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newFakeServer()
			owner := open(t, s.connect(), peerAt("a:1"))
			defer owner.Close()
			require.NoError(t, owner.Commit(t.Context(), []Change{{"revoked", []byte("yes")}}))
			topic := s.only()
			s.mu.Lock()
			topic.bad = map[uint64]bool{uint64(len(topic.messages) - 1): skipped}
			s.mu.Unlock()

			var member observer
			o := options()
			peerAt("b:1")(&o)
			o.Deployment = &member
			ctx, cancel := context.WithTimeout(t.Context(), testLease)
			defer cancel()
			_, err := Open(ctx, s.connect(), o)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.Equal(t, skipped, member.shown.Load() == 0)
		})
	}
}
