package control_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/client"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/member"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/common/peer/peertest"
)

func connect(t *testing.T, server iggytest.Server) *client.Client {
	cfg := client.DefaultConfig()
	cfg.Address, cfg.Username, cfg.Password = iggytest.SDKAddress(t, server), iggytest.Username, iggytest.Password
	cfg.RequestTimeout, cfg.ConnectTimeout = timeout, timeout
	cfg.Connections = client.Connections{Send: 1, Poll: 1, Admin: 1}
	c, err := client.New(cfg, client.Options{})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	require.NoError(t, c.Start(t.Context()))
	return c
}

// candidate returns a member that stands by for the journal. takeOver waits until it is the controller.
func candidate(t *testing.T, server iggytest.Server, id int32) (m *member.Member, takeOver func() (*journal.Journal, *control.Controller)) {
	node, follower, iggy := peertest.Start(t), new(journal.Follower), connect(t, server)
	m = member.New(member.Config{NodeID: id, LeaseTime: long}, member.Deps{Peers: node, Follower: follower, Log: zap.NewNop()})
	var (
		j   *journal.Journal
		err error
	)
	opened := make(chan struct{})
	go func() {
		defer close(opened)
		j, err = journal.Open(t.Context(), iggy, journal.Options{
			Stream: "internal", Standby: true, LeaseTime: long, Patience: timeout, Follower: follower, PeerAddress: node.Address(),
		})
	}()
	t.Cleanup(func() {
		m.Close(t.Context())
		if <-opened; j != nil {
			_ = j.Close()
		}
	})
	return m, func() (*journal.Journal, *control.Controller) {
		<-opened
		require.NoError(t, err)
		m.Promote(j)
		c, err := control.Start(t.Context(), control.Config{NodeID: id, Incarnation: m.Incarnation(), LeaseTime: long},
			control.Deps{Journal: j, Peers: node, Log: zap.NewNop()})
		require.NoError(t, err)
		t.Cleanup(c.Stop)
		return j, c
	}
}

func TestFailoverOnAServer(t *testing.T) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		server, ctx := start(t), t.Context()
		a, takeOver := candidate(t, server, 0)
		j, controller := takeOver()
		b, takeOver := candidate(t, server, 1)
		for _, m := range []*member.Member{a, b} {
			require.NoError(t, m.Join(ctx))
			require.NoError(t, m.Announce(ctx, nil))
		}
		topic := uuid.New()
		require.NoError(t, b.Journal().Commit(ctx, []journal.Change{topicEntry(t, 0, topic)}))
		require.NoError(t, controller.SetTopics(ctx, map[uuid.UUID]int32{topic: 4}))
		require.NoError(t, b.Confirm(ctx))
		before := b.View().Own()
		require.Len(t, before, 2)

		require.NoError(t, j.Close())
		require.ErrorIs(t, a.Journal().Current(ctx), backend.ErrUnavailable)
		takeOver()
		require.Eventually(t, func() bool { return len(b.View().Own()) == 4 }, timeout, tick)
		require.Subset(t, b.View().Own(), before)
		require.NoError(t, b.Confirm(ctx))
	})
}
