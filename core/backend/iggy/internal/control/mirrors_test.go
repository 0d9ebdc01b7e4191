package control_test

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/common/format"
	"github.com/iggykafka/gateway/internal/common/peer"
)

func TestMirrorHasWhatMembersNeed(t *testing.T) {
	c, _ := newCluster(t, journal.Change{Key: "v/acl\x00old", Value: []byte{}}, journal.Change{Key: metastore.KeyOffset + "g", Value: []byte{1}})
	b := c.add(1)
	view := b.View()
	require.NoError(t, c.journal.Commit(t.Context(), []journal.Change{
		{Key: "v/acl\x00new", Value: []byte{}}, {Key: metastore.KeyGroup + "g", Value: []byte{1}}, {Key: "v/transaction\x00id", Value: []byte{1}},
	}))
	require.NoError(t, b.Sync(t.Context()))
	require.Equal(t, map[string][]byte{"v/acl\x00old": {}, "v/acl\x00new": {}}, maps.Collect(b.Journal().Scan(metastore.KeyEntry)))
	require.Empty(t, get(b.Journal(), metastore.KeyOffset+"g")+get(b.Journal(), metastore.KeyGroup+"g"))
	require.Same(t, view, b.View())

	require.NoError(t, b.Journal().Commit(t.Context(), []journal.Change{{Key: "v/acl\x00old"}, {Key: "v/acl\x00new"}, {Key: "v/acl\x00own", Value: []byte{}}}))
	require.Equal(t, map[string][]byte{"v/acl\x00own": {}}, maps.Collect(b.Journal().Scan(metastore.KeyEntry)))
}

func TestConcurrentCommitsAndAmendments(t *testing.T) {
	c, a := newCluster(t)
	b := c.add(1)
	c.createTopic(2)
	c.settle(a, b)
	own, foreign := metastore.PartitionKey(metastore.KeyEnd, b.anyOwn()), metastore.PartitionKey(metastore.KeyEnd, a.anyOwn())
	var callers sync.WaitGroup
	for i := range 20 {
		callers.Go(func() {
			key := fmt.Sprint("key", i)
			assert.NoError(t, b.set(t.Context(), key, "v"))
			assert.Equal(t, "v", get(b.Journal(), key))
			assert.NoError(t, b.Journal().Amend(t.Context(), func() []journal.Change {
				return []journal.Change{{Key: own, Value: []byte(get(b.Journal(), own) + "x")}}
			}))
		})
		callers.Go(func() {
			err := b.Journal().Commit(t.Context(), []journal.Change{{Key: "part", Value: []byte("v")}, {Key: foreign, Value: []byte("v")}})
			assert.ErrorIs(t, err, backend.ErrNotLeader)
		})
	}
	callers.Wait()
	require.Len(t, get(c.journal, own), 20)
	require.Empty(t, get(c.journal, "part")+get(c.journal, foreign))
	require.ErrorIs(t, b.set(t.Context(), metastore.KeyTerm, "12345678"), backend.ErrNotController)
}

// The mirror never gets such a commit from that controller, so its caller could not read it.
func TestControllerStopsDuringACommit(t *testing.T) {
	c, _ := newCluster(t)
	b := c.add(1)
	c.journal.sending.Store(new(c.controller.Stop))
	require.ErrorIs(t, b.set(t.Context(), "key", "v"), backend.ErrOutcomeUnknown)
	require.Equal(t, "v", get(c.journal, "key"))
}

func TestDelayedCommit(t *testing.T) {
	c, _ := newCluster(t)
	b, d := c.add(1), c.add(2)
	delayed := func(value string) func(context.Context) error {
		calls := delay(c.link, protocol.Commit)
		require.ErrorIs(t, b.set(t.Context(), "key", value), backend.ErrOutcomeUnknown)
		return <-calls
	}
	settled := func() (value string) {
		require.NoError(t, b.Journal().Amend(t.Context(), func() []journal.Change {
			value = get(b.Journal(), "key")
			return nil
		}))
		return value
	}
	require.NoError(t, delayed("in")(t.Context()))
	require.Equal(t, "in", settled())

	late := delayed("overtaken")
	require.Equal(t, "in", settled())
	require.ErrorIs(t, late(t.Context()), protocol.ErrOvertaken)

	late = delayed("for the predecessor")
	c.failOver(d)
	c.sync(b)
	require.ErrorIs(t, late(t.Context()), backend.ErrUnavailable)

	late = delayed("after the lease")
	b.Close(t.Context())
	require.Eventually(t, func() bool { return len(protocol.ReadMembers(c.journal)) == 1 }, timeout, tick)
	require.ErrorIs(t, late(t.Context()), backend.ErrUnavailable)
	require.Equal(t, "in", get(c.journal, "key"))
}

// A poll of a lagging Iggy node can show an earlier holder again.
func TestStaleControllerDoesNotFeedAMirror(t *testing.T) {
	c, _ := newCluster(t)
	b, d := c.add(1), c.add(2)
	require.NoError(t, d.set(t.Context(), "key", "old"))
	stale, staleLink := c.journal, c.link
	c.failOver(b)
	require.Eventually(t, func() bool { return d.set(context.Background(), "key", "new") == nil }, timeout, tick)

	refused := refusals(staleLink, protocol.Snapshot, backend.ErrNotController)
	d.follower.show(stale.id, staleLink.node.Address())
	require.Eventually(t, refused, timeout, tick)
	require.Equal(t, "new", get(d.Journal(), "key"))
	d.follower.show(c.journal.id, c.link.node.Address())
	c.sync(d)
}

func TestMirrorFallsBehindTheBacklog(t *testing.T) {
	c, _ := newCluster(t)
	b := c.add(1)
	large := []byte(strings.Repeat("x", 600<<10))
	write := func(key string) {
		require.NoError(t, c.journal.Commit(t.Context(), []journal.Change{{Key: key, Value: large}}))
	}
	var dropped, pages atomic.Int32
	c.link.set(func(context.Context, string, func(context.Context) error) error {
		dropped.Add(1)
		return peer.ErrNotSent
	})
	write("ends the waiting fetch")
	require.Eventually(t, func() bool { return dropped.Load() > 0 }, timeout, tick)
	for i := range 40 {
		write(fmt.Sprint("large", i%3))
	}
	c.link.set(func(ctx context.Context, method string, deliver func(context.Context) error) error {
		if method == string(protocol.Snapshot) {
			pages.Add(1)
		}
		return deliver(ctx)
	})
	require.NoError(t, b.Sync(t.Context()))
	require.Equal(t, c.journal.Size(), b.Journal().Size())
	require.Greater(t, pages.Load(), int32(1))
}

func TestValueOfANewerController(t *testing.T) {
	c, _ := newCluster(t)
	b := c.add(1)
	require.NoError(t, c.journal.Commit(t.Context(), []journal.Change{{Key: "v/acl\x00name", Value: []byte("v2:")}}))
	<-b.Journal().Lost()
	require.Empty(t, get(b.Journal(), "v/acl\x00name"))
	require.ErrorIs(t, c.create(2, long).Join(t.Context()), format.ErrNewer)
}
