package consumer

import (
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/group"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
)

// protocolType is the protocol type of consumers.
const protocolType = "consumer"

// state holds the members, subscriptions and partitions of a group while it uses the consumer group
// protocol. [Group] switches between it and the classic state machine.
type state struct {
	machine.Roster[*member] // the member list, epochs and timeouts
	env                     *Env

	assignors counts // how many members request each assignor

	classicMembers int
	protocols      counts // how many classic members support each protocol
	protocol       string // the protocol in the most recent JoinGroup response
	// issuedIDs remembers some of the member IDs that were sent with MEMBER_ID_REQUIRED.
	issuedIDs issuedIDs

	subscriptions map[string]*subscription // by subscription.key
	subscribed    counts                   // how many distinct subscriptions include each topic name

	topics         []*topic          // sorted by name, then by ID
	byName         map[string]*topic // without deleted topics
	byID           map[uuid.UUID]*topic
	catalogVersion uint64 // the version of the last list of topics that refreshTopics applied
	unresolved     bool   // some subscribed topics have yet to be looked up in that list

	rosterBytes int64 // what the members count towards groups.max_roster_bytes
}

// newState returns the state of a group without members. env.Keep is set if groups are saved and
// outlive their members.
func (g *Group) newState() *state {
	roster := machine.NewRoster[*member](g.id, coordinator.TypeConsumer, machine.Env{
		Config: g.env.Config, Persistent: g.env.Keep, FirstEpoch: g.env.FirstEpoch, Reserve: g.env.Reserve,
	})
	roster.Account = &g.account
	return &state{
		Roster: roster, env: g.env,
		assignors: counts{}, protocols: counts{},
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

// finishRequest runs at the end of every request. It adds a completed rebalance to the history. If
// the last member has just left, it drops the group's topics.
func (s *state) finishRequest(now time.Time) {
	if s.FinishRequest(now, s.assignor) {
		s.pruneTopics()
	}
}

// Tick removes the members whose session or rebalance timeout has passed.
// It returns no responses, because no request waits in a consumer group.
func (s *state) Tick(now time.Time) []group.Effect {
	s.ExpireMembers(now, s.remove)
	return nil
}
