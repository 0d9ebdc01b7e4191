package consumer

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/coordinator"
)

const patternSession = 24 * time.Hour

// patternClient is a static member whose pattern matches every topic that it may see.
type patternClient struct {
	id      string
	epoch   int32
	denied  []string
	matched []string // the result of its own last match
	owned   []coordinator.TopicPartitions
}

type patternGroup struct {
	*world
	clients []*patternClient
	revoked map[string]int // by topic, how many partitions were taken from clients
}

func newPatternGroup(t require.TestingT) *patternGroup {
	return &patternGroup{world: newWorld(t, true), revoked: map[string]int{}}
}

func (g *patternGroup) add(denied ...string) *patternClient {
	c := &patternClient{id: fmt.Sprint(len(g.clients)), denied: denied}
	g.clients = append(g.clients, c)
	return c
}

// beat sends a heartbeat, and checks that the client gets only topics that it has matched itself.
// catalog is nil if the topics cannot be read.
func (g *patternGroup) beat(c *patternClient, catalog *coordinator.Catalog) {
	h := Heartbeat{SessionTimeout: patternSession, Request: coordinator.ConsumerHeartbeatRequest{
		MemberID: c.id, InstanceID: &c.id, Epoch: c.epoch, Pattern: new(".*"), Catalog: catalog,
		RebalanceTimeout: time.Hour, Owned: append([]coordinator.TopicPartitions{}, c.owned...),
	}}
	h.Pattern = g.g.PatternToMatch(g.now, h.Request)
	if h.Pattern != "" && catalog != nil {
		for _, t := range catalog.Topics {
			if !slices.Contains(c.denied, t.Name) {
				h.Matched = append(h.Matched, t.Name)
			}
		}
		c.matched = h.Matched
	}
	response, _ := g.g.Heartbeat(g.now, h)
	g.settle()
	if c.epoch == coordinator.JoinEpoch && catalog == nil && response.Code == coordinator.CoordinatorLoadInProgress {
		return
	}
	require.Equal(g.t, coordinator.None, response.Code, response.Message)
	for _, tp := range c.owned {
		for _, index := range tp.Partitions {
			if !has(response.Assignment, tp.Name, index) {
				g.revoked[tp.Name]++
			}
		}
	}
	c.epoch, c.owned = response.Epoch, response.Assignment
	for _, tp := range c.owned {
		require.Contains(g.t, c.matched, tp.Name)
	}
	if g.g.consumer.State() == coordinator.Stable {
		for _, t := range g.g.consumer.topics {
			orphaned := slices.ContainsFunc(t.slots[:t.count], func(sl slot) bool { return sl.holder == nil })
			require.False(g.t, orphaned && g.g.consumer.assignable(t), "a stable group leaves a part of %s unread", t.name)
		}
	}
}

func (g *patternGroup) leave(c *patternClient, epoch int32) {
	c.epoch, c.owned = epoch, nil
	g.beat(c, g.catalog)
	c.epoch, c.matched = coordinator.JoinEpoch, nil // its next process has matched nothing
}

func (g *patternGroup) rounds(clients []*patternClient) {
	for range 5 {
		for _, c := range clients {
			g.beat(c, g.catalog)
		}
	}
}

// consumed returns how many partitions of a topic the clients own.
func (g *patternGroup) consumed(topic string) (n int) {
	for _, c := range g.clients {
		for _, tp := range c.owned {
			if tp.Name == topic {
				n += len(tp.Partitions)
			}
		}
	}
	return n
}

// A topic begins or ceases to match. Whoever notices first, no partition of another topic moves.
func TestPatternChangeMovesNoOtherTopic(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := newPatternGroup(t)
		change := rapid.SampledFrom([]string{"create", "create and join", "allow", "deny"}).Draw(t, "change")
		members, each := rapid.IntRange(2, 5).Draw(t, "members"), rapid.IntRange(1, 4).Draw(t, "each")
		size := rapid.IntRange(each, 20).Draw(t, "size") // enough for a new member
		for range members {
			g.add()
		}
		deny := func(topics ...string) {
			for _, c := range g.clients {
				c.denied = topics
			}
			g.now = g.now.Add(rematchInterval)
		}
		g.setTopic("old", int32(members*each))
		g.rounds(g.clients)
		clear(g.revoked)

		g.setTopic("new", int32(size))
		switch change {
		case "create and join":
			g.beat(g.add(), g.catalog)
		case "allow":
			deny("new")
			g.rounds(g.clients)
			deny()
		case "deny":
			g.rounds(g.clients)
			deny("new")
			size = 0
		}
		present := rapid.Permutation(g.clients).Draw(t, "order")
		if rapid.Bool().Draw(t, "away") {
			g.leave(present[0], coordinator.StaticLeaveEpoch)
			present = present[1:]
		}
		g.beat(present[0], g.catalog)
		if rapid.Bool().Draw(t, "restart") {
			g.restore(g.g.Snapshot())
		}
		g.rounds(present)
		if change != "create and join" {
			require.GreaterOrEqual(t, g.consumed("new"), size/members*len(present), "nobody waits for an absent member")
		}
		g.rounds(g.clients)
		require.Zero(t, g.revoked["old"])
		require.Equal(t, size, g.consumed("new"))
		require.Equal(t, coordinator.Stable, g.g.consumer.State())
	})
}

// Members have different and changing permissions, the topics cannot always be read, and the
// coordinator restarts. The group must settle with a consumer for each topic that anyone may see.
func TestPatternPermissions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g, names := newPatternGroup(t), rapid.SampledFrom(topicNames)
		for range 3 {
			g.beat(g.add(), g.catalog)
		}
		for range 40 {
			switch c := g.clients[rapid.IntRange(0, 2).Draw(t, "client")]; rapid.IntRange(0, 8).Draw(t, "event") {
			case 1:
				g.setTopic(names.Draw(t, "topic"), 4)
			case 2:
				c.denied = rapid.SliceOfN(names, 0, 2).Draw(t, "denied")
				g.now = g.now.Add(rematchInterval)
			case 3:
				g.beat(c, nil)
			case 4:
				g.restore(g.g.Snapshot())
			case 5:
				if c.epoch > 0 {
					g.leave(c, rapid.Int32Range(coordinator.StaticLeaveEpoch, coordinator.LeaveEpoch).Draw(t, "epoch"))
				}
			default:
				g.beat(c, g.catalog)
			}
		}
		g.rounds(g.clients)
		require.Equal(t, coordinator.Stable, g.g.consumer.State())
		require.Empty(t, g.g.consumer.rematches.byPattern)
		for _, topic := range g.catalog.Topics {
			if slices.ContainsFunc(g.clients, func(c *patternClient) bool { return !slices.Contains(c.denied, topic.Name) }) {
				require.Equal(t, 4, g.consumed(topic.Name))
			}
		}
		settled := g.g.Snapshot()
		g.restore(settled)
		g.rounds(g.clients)
		require.Equal(t, settled, g.g.Snapshot(), "a restart changes nothing in a stable group")
	})
}

func TestNewTopicsDoNotProlongARematch(t *testing.T) {
	t.Parallel()
	g := newPatternGroup(t)
	g.rounds([]*patternClient{g.add(), g.add("secret")})
	g.setTopic("secret", 8)
	for i := range 6 {
		g.setTopic(fmt.Sprint("t", i), 1)
		g.beat(g.clients[i%2], g.catalog)
	}
	require.Equal(t, 8, g.consumed("secret"))
}

func TestOneMatchMakesTheOthersCheckTheirACLs(t *testing.T) {
	t.Parallel()
	g := newPatternGroup(t)
	g.setTopic("t", 2)
	first := g.add("t")
	g.rounds(g.clients)
	first.denied = nil
	g.beat(g.add(), g.catalog)
	g.beat(first, g.catalog)
	require.Len(t, first.owned, 1)
}

func TestReplacementInheritsNoMatches(t *testing.T) {
	t.Parallel()
	g := newPatternGroup(t)
	g.setTopic("public", 4)
	g.setTopic("secret", 2)
	stays, replaced := g.add(), g.add()
	g.rounds(g.clients)
	before := stays.owned

	g.leave(replaced, coordinator.StaticLeaveEpoch)
	replaced.denied = []string{"secret"}
	g.beat(replaced, nil)
	require.Empty(t, replaced.owned)
	g.beat(stays, nil)
	require.Equal(t, before, stays.owned)

	g.rounds(g.clients)
	require.Equal(t, 4, g.consumed("public"))
	require.Equal(t, 2, g.consumed("secret"))
}

func TestNewTopicWaitsOnlyForAnAbsentMembersSession(t *testing.T) {
	t.Parallel()
	g := newPatternGroup(t)
	g.rounds([]*patternClient{g.add(), g.add()})
	g.leave(g.clients[1], coordinator.StaticLeaveEpoch)
	g.setTopic("t", 4)
	for _, want := range []int{2, 4} {
		g.now = g.now.Add(patternSession * 2 / 3)
		g.rounds(g.clients[:1])
		require.Equal(t, want, g.consumed("t"))
	}
	require.Equal(t, coordinator.Stable, g.g.consumer.State())
}
