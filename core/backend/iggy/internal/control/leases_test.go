package control_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/internal/common/peer"
)

// The cluster checks that the partitions move only after the member's own lease has ended.
func TestPartitionsMoveAfterTheLease(t *testing.T) {
	for name, fault := range map[string]func(*cluster, *gateway){
		"killed":              func(_ *cluster, g *gateway) { g.node.Close() },
		"cut off from Iggy":   func(_ *cluster, g *gateway) { g.follower.cutOff.Store(true) },
		"holder without mode": func(_ *cluster, g *gateway) { g.follower.show(uuid.New(), "") },
		"renewals are lost":   func(c *cluster, _ *gateway) { drop(c.link, protocol.Renew) },
	} {
		t.Run(name, func(t *testing.T) {
			c, a := newCluster(t)
			b := c.addMortal(1)
			c.createTopic(4)
			require.Eventually(t, func() bool { return len(b.View().Own()) == 2 || !b.hasLease() }, timeout, tick)
			fault(c, b)
			c.settle(a)
			<-b.Journal().Lost()
			require.ErrorIs(t, b.set(t.Context(), "key", "v"), backend.ErrUnavailable)
			require.Len(t, a.View().Membership().Gateways, 1)
		})
	}
}

// Without renewals, a short outage of Iggy would end the lease of a member that has ACLs.
func TestLongLeaseIsRenewedBeforeAccessRulesAreOutdated(t *testing.T) {
	c, _ := newCluster(t)
	renewal := delay(c.link, protocol.Renew)
	c.join(c.create(1, time.Hour))
	require.Eventually(t, func() bool { return len(renewal) > 0 }, timeout, tick)
}

func TestNoLeaseWithAStaleMirror(t *testing.T) {
	c, _ := newCluster(t)
	b := c.addMortal(1)
	drop(c.link, protocol.Fetch)
	require.Eventually(t, func() bool {
		_, err := c.controller.NewTerm(context.Background()) // a change that it cannot fetch
		return err == nil && !b.hasLease()
	}, timeout, 10*tick)
}

func TestSuccessorWaitsForAMembersLease(t *testing.T) {
	c, _ := newCluster(t)
	b, d := c.add(1), c.addMortal(2)
	c.createTopic(6)
	require.Eventually(t, func() bool { return len(d.View().Own()) == 2 || !d.hasLease() }, timeout, tick)
	d.node.Close()
	c.failOver(b)
	c.settle(b)
}

func TestPromotionDoesNotReviveALease(t *testing.T) {
	c, _ := newCluster(t)
	b := c.addMortal(1)
	b.follower.cutOff.Store(true)
	<-b.Journal().Lost()
	b.Promote(c.journal)
	require.False(t, b.hasLease())
}

func TestCallsToAFrozenControllerEndWithItsSuccession(t *testing.T) {
	c, _ := newCluster(t)
	b, d := c.add(1), c.add(2)
	frozen := make(chan struct{})
	c.link.set(func(ctx context.Context, method string, _ func(context.Context) error) error {
		if method == string(protocol.Commit) {
			close(frozen)
		}
		<-ctx.Done()
		return peer.ErrNoResponse
	})
	result := make(chan error, 1)
	go func() { result <- d.set(t.Context(), "key", "1") }()
	<-frozen
	c.failOver(b)
	require.ErrorIs(t, <-result, backend.ErrOutcomeUnknown)
	c.sync(d)
	require.NoError(t, d.Confirm(t.Context()))
	require.NoError(t, d.set(t.Context(), "key", "2"))
}

func TestDeposedControllerGrantsNothing(t *testing.T) {
	c, _ := newCluster(t)
	b := c.add(1)
	c.journal.depose() // it still believes in its lease, as after a restart of Iggy that lost its claim
	require.ErrorIs(t, b.Confirm(t.Context()), backend.ErrUnavailable)
	require.ErrorIs(t, b.set(t.Context(), "key", "v"), backend.ErrUnavailable)

	c.journal.expired.Store(true)
	header := protocol.Header{Controller: c.journal.id, Node: 1, Incarnation: b.Incarnation()}
	_, err := protocol.Renew.Call(t.Context(), b.node, c.link.to, protocol.RenewRequest{Header: header})
	require.ErrorIs(t, err, backend.ErrNotController)
	require.ErrorIs(t, b.Sync(t.Context()), backend.ErrNotController)
	require.True(t, b.hasLease(), "its last lease goes on")
}

// refusals returns a function that reports whether a method has failed with an error repeatedly.
func refusals[Request, Response any](l *link, method peer.Method[Request, Response], want error) func() bool {
	var n atomic.Int32
	l.set(func(ctx context.Context, name string, deliver func(context.Context) error) error {
		err := deliver(ctx)
		if name == string(method) && errors.Is(err, want) {
			n.Add(1)
		}
		return err
	})
	return func() bool { return n.Load() > 1 }
}

func TestDuplicateNodeID(t *testing.T) {
	c, _ := newCluster(t)
	require.ErrorIs(t, c.create(0, long).Join(t.Context()), protocol.ErrDuplicate)

	b, joined := c.add(1), make(chan struct{})
	var renewals sync.WaitGroup
	renewals.Go(func() {
		for ; b.Confirm(t.Context()) == nil; time.Sleep(10 * tick) {
			select {
			case <-joined:
				return
			default:
			}
		}
	})
	err := c.create(1, short).Join(t.Context())
	close(joined)
	renewals.Wait()
	require.ErrorIs(t, err, protocol.ErrDuplicate)
	require.NoError(t, b.Sync(t.Context()))
}

func TestRestartWaitsForItsPredecessor(t *testing.T) {
	c, _ := newCluster(t)
	killed := c.addMortal(1)
	killed.node.Close()
	c.add(1)
	require.False(t, killed.hasLease())
}

func TestDelayedJoinOfAMemberThatHasLeft(t *testing.T) {
	c, _ := newCluster(t)
	delayed := delay(c.link, protocol.Join)
	c.add(1).Close(t.Context())
	require.ErrorIs(t, (<-delayed)(t.Context()), protocol.ErrOvertaken)
	require.Eventually(t, func() bool { return len(protocol.ReadMembers(c.journal)) == 1 }, timeout, tick)
}

func TestReusedAddress(t *testing.T) {
	c, _ := newCluster(t)
	g := c.create(1, long)
	g.follower.show(uuid.New(), c.link.node.Address()) // the dead holder of another journal
	refused := refusals(c.link, protocol.Join, backend.ErrNotController)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	joined := make(chan error, 1)
	go func() { joined <- g.Join(ctx) }()
	require.Eventually(t, refused, timeout, tick)
	cancel()
	require.ErrorIs(t, <-joined, context.Canceled)
	require.Len(t, protocol.ReadMembers(c.journal), 1)
}

func TestWrongSecret(t *testing.T) {
	c, _ := newCluster(t)
	other, err := peer.New([]byte("the secret of another deployment of gateways"), zap.NewNop())
	require.NoError(t, err)
	defer other.Close()
	require.NoError(t, other.Listen("127.0.0.1:0", nil))
	g := c.create(1, short)
	g.follower.show(uuid.New(), other.Address())
	require.ErrorIs(t, g.Join(t.Context()), peer.ErrSecret)
}

func TestJournalLosesItsEnd(t *testing.T) {
	for name, change := range map[string]func(*cluster, *gateway){
		"assignments": func(c *cluster, _ *gateway) { c.createTopic(3) },
		"a commit":    func(c *cluster, g *gateway) { require.NoError(c.t, g.set(c.t.Context(), "key", "v")) },
	} {
		t.Run(name, func(t *testing.T) {
			c, _ := newCluster(t)
			b := c.add(1)
			earlier := c.journal.content.Load()
			change(c, b)
			c.sync(b)
			seen, err := protocol.ReadTerm(b.Journal())
			require.NoError(t, err)

			c.journal.expired.Store(true)
			c.promote(c.create(2, long), earlier)
			require.Error(t, b.Confirm(t.Context()))
			<-b.Journal().Lost()
			require.ErrorContains(t, b.Journal().Current(t.Context()), "has lost changes")
			stored, err := metastore.ReadNumber(c.journal, metastore.KeyTerm)
			require.NoError(t, err)
			require.GreaterOrEqual(t, stored, int64(seen), "its terms are not issued again")
		})
	}
}
