package consumer

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/group"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
)

// protocolType is the protocol type of consumers.
const protocolType = "consumer"

// state is a group while it uses the consumer group protocol.
type state struct {
	machine.Core
	env *Env

	members    []*member // by member ID
	byInstance map[string]*member
	assignors  counts // requested by members

	classicMembers int
	protocols      counts // supported by classic members
	protocol       string // the last that a classic member was given
	invited        invitations

	subscriptions map[string]*subscription // by key
	subscribed    counts                   // topic names, counted over subscriptions

	topics     []*topic          // by name, then by ID
	byName     map[string]*topic // without deleted topics
	byID       map[uuid.UUID]*topic
	catalog    uint64 // the version of the last catalog that was applied
	unresolved bool   // a subscription is newer than that

	roster int64 // see member.rosterSize
}

// newState returns a group without members.
func (g *Group) newState() *state {
	core := machine.NewCore(g.id, coordinator.TypeConsumer, machine.Env{
		Config: g.env.Config, Keep: g.env.Keep, FirstEpoch: g.env.FirstEpoch, Reserve: g.env.Reserve,
	})
	core.Account = &g.account
	return &state{
		Core: core, env: g.env,
		byInstance: map[string]*member{}, assignors: counts{}, protocols: counts{},
		subscriptions: map[string]*subscription{}, subscribed: counts{},
		byName: map[string]*topic{}, byID: map[uuid.UUID]*topic{},
	}
}

// counts is a multiset of names.
type counts map[string]int

func (c counts) add(name string, n int) {
	if c[name] += n; c[name] == 0 {
		delete(c, name)
	}
}

// finish completes a step.
func (s *state) finish(now time.Time) {
	if s.Finish(now, s.assignor) {
		s.pruneTopics()
	}
}

// AllExpired implements [machine.Machine].
func (s *state) AllExpired(now time.Time) bool {
	return !slices.ContainsFunc(s.members, func(m *member) bool { return m.Live(now) })
}

// Tick removes the members whose session or rebalance timeout has passed.
func (s *state) Tick(now time.Time) []group.Effect {
	if !s.Due(now) {
		return nil
	}
	reason := ""
	for _, m := range slices.Clone(s.members) {
		if why := s.Expired(&m.Member, now); why != "" {
			reason = why
			s.remove(m)
		}
	}
	if reason != "" {
		s.Bump(now, reason)
	}
	return nil
}
