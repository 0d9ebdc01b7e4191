package control_test

import (
	"context"
	"errors"
	"maps"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/common/peer"
)

func (c *cluster) awaitPins(count int) {
	c.t.Helper()
	require.Eventually(c.t, func() bool { return len(maps.Collect(protocol.Pins(c.journal))) == count }, timeout, tick)
}

func TestStoredFormatOfPin(t *testing.T) {
	const topic, incarnation = "0123456789abcdef", "fedcba9876543210"
	change := protocol.SetPin(backend.Partition{Topic: uuid.UUID([]byte(topic)), Index: 7}, uuid.UUID([]byte(incarnation)))
	require.Equal(t, journal.Change{Key: "q/" + topic + "\x00\x00\x00\x07", Value: []byte("\x01" + incarnation)}, change)
}

func TestPinLastsAsLongAsItsGateway(t *testing.T) {
	c, a := newCluster(t)
	b, d := c.add(1), c.add(2)
	c.createTopic(6)
	c.settle(a, b, d)
	hot := a.anyOwn()
	require.NoError(t, d.Pin(t.Context(), map[backend.Partition]int32{hot: b.id}))
	require.Equal(t, b.id, d.View().Leader(hot).ID, "Pin returns after the move")
	require.Equal(t, 2, c.settle(a, b, d), "another partition makes room")

	all := map[backend.Partition]int32{}
	for p := range protocol.Assignments(c.journal) {
		all[p] = b.id
	}
	require.NoError(t, a.Pin(t.Context(), all))
	c.failOver(d)
	require.NoError(t, c.controller.SetTopics(t.Context(), c.counts))
	e := c.add(3) // Announce returns after a round of the assigner
	c.sync(b)
	require.Len(t, b.View().Own(), 6)
	for _, assignment := range b.View().Own() {
		require.False(t, assignment.Releasing)
	}

	require.NoError(t, b.Leave(t.Context()))
	c.settle(d, e)
	c.awaitPins(0)
	require.NoError(t, e.Pin(t.Context(), all), "a gateway that leaves is ignored")
	c.awaitPins(0)
}

// A controller of release 0.3.0 deletes a topic without its pins.
func TestPinsOfDeletedTopicsAreDropped(t *testing.T) {
	c, a := newCluster(t)
	kept := backend.Partition{Topic: c.createTopic(1)}
	require.NoError(t, c.journal.Commit(t.Context(), []journal.Change{
		protocol.SetPin(kept, a.Incarnation()), protocol.SetPin(backend.Partition{Topic: uuid.New()}, a.Incarnation()),
	}))
	c.awaitPins(1)
	require.Equal(t, a.Incarnation(), protocol.ReadPin(c.journal, kept))
}

func TestPinAtAnEarlierRelease(t *testing.T) {
	c, a := newCluster(t)
	b := c.add(1)
	c.createTopic(2)
	c.settle(a, b)
	c.link.set(func(ctx context.Context, method string, deliver func(context.Context) error) error {
		if method == string(protocol.Pin) {
			return errors.Join(peer.ErrNotSent, peer.ErrNotServed)
		}
		return deliver(ctx)
	})
	require.NoError(t, b.Pin(t.Context(), map[backend.Partition]int32{b.anyOwn(): b.id}))
	require.ErrorIs(t, b.Pin(t.Context(), map[backend.Partition]int32{b.anyOwn(): a.id}), errors.ErrUnsupported)
}

// A controller that is stopping serves no call, and neither does a new process at its address.
func TestPinWaitsForAnAbsentController(t *testing.T) {
	c, a := newCluster(t)
	b := c.add(1)
	c.createTopic(2)
	c.settle(a, b)
	for _, to := range []int32{b.id, a.id} {
		var attempts atomic.Int32
		c.link.set(func(ctx context.Context, method string, deliver func(context.Context) error) error {
			if method == string(protocol.Pin) && attempts.Add(1) == 1 || method == string(protocol.Sync) && attempts.Load() == 1 {
				return errors.Join(peer.ErrNotSent, peer.ErrNotServed)
			}
			return deliver(ctx)
		})
		p := b.anyOwn()
		require.NoError(t, b.Pin(t.Context(), map[backend.Partition]int32{p: to}))
		pinned, _ := protocol.ReadMember(c.journal, to)
		require.Equal(t, pinned.Incarnation, protocol.ReadPin(c.journal, p))
	}
}
