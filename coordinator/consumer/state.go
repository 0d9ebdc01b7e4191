package consumer

import (
	"math"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/group"
)

// protocolType is the protocol type of consumers.
const protocolType = "consumer"

// state is a group while it uses the consumer group protocol.
type state struct {
	id      string
	env     *Env
	account *account

	firstEpoch      int32 // from Env.FirstEpoch, or 0; a lower epoch is from an earlier group
	epoch           int32
	assignmentEpoch int32
	nextAssignment  time.Time // the assignor does not run before
	reconciled      int       // members that have reached the target assignment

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

	due       time.Time // no member expires before
	since     time.Time // when the last member left
	committed time.Time // when a client outside the group last committed

	open       *coordinator.Rebalance // in progress
	history    []coordinator.Rebalance
	rebalances uint32

	bytes  int64 // of members, subscriptions and topics
	roster int64 // see member.rosterSize
}

// newState returns a group without members.
func (g *Group) newState() *state {
	var first int32
	if g.env.FirstEpoch != nil {
		first = g.env.FirstEpoch()
	}
	return &state{
		id: g.id, env: g.env, account: &g.account, firstEpoch: first, epoch: max(first, 1), assignmentEpoch: max(first, 1),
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

// changed records a change that must be saved. If m is not nil, the member must not
// get a response before that.
func (s *state) changed(m *member) {
	if !s.env.Keep {
		return
	}
	s.account.revision++
	if m != nil {
		m.revision = s.account.revision
	}
}

// bump starts a new group epoch.
func (s *state) bump(now time.Time, reason string) {
	s.epoch = s.epoch%math.MaxInt32 + 1
	s.changed(nil)
	if s.open == nil {
		s.open = &coordinator.Rebalance{Began: now, Reason: reason}
	}
}

// finish completes a step: it releases what an empty group no longer needs, or
// records a rebalance that has ended.
func (s *state) finish(now time.Time) {
	switch {
	case s.Idle() && s.since.IsZero():
		s.since, s.assignmentEpoch, s.open, s.due = now, s.epoch, nil, time.Time{}
		s.nextAssignment = time.Time{}
		s.pruneTopics()
	case s.open != nil && s.state() == coordinator.Stable:
		done := *s.open
		done.Completed, done.Generation, done.Members, done.Protocol = now, s.epoch, len(s.members), s.assignor()
		if len(s.history) == coordinator.HistoryLength {
			s.history = slices.Delete(s.history, 0, 1)
		}
		s.history, s.open = append(s.history, done), nil
		s.rebalances++
	}
}

func (s *state) state() coordinator.State {
	switch {
	case s.Idle():
		return coordinator.Empty
	case s.epoch != s.assignmentEpoch:
		return coordinator.Assigning
	case s.reconciled < len(s.members):
		return coordinator.Reconciling
	}
	return coordinator.Stable
}

// Tick removes the members whose session or rebalance timeout has passed.
func (s *state) Tick(now time.Time) []group.Effect {
	if !passed(s.due, now) {
		return nil
	}
	s.due = time.Time{}
	reason := ""
	for _, m := range slices.Clone(s.members) {
		switch {
		case passed(m.sessionEnd, now):
			reason = "a member's session ended"
			s.remove(m)
		case passed(m.rebalanceEnd, now):
			reason = "a member exceeded its rebalance timeout"
			s.remove(m)
		default:
			s.watch(m.sessionEnd)
			s.watch(m.rebalanceEnd)
		}
	}
	if reason != "" {
		s.bump(now, reason)
	}
	return nil
}

func passed(deadline, now time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }

// watch makes sure that Tick checks the members at a deadline.
func (s *state) watch(deadline time.Time) {
	if !deadline.IsZero() && (s.due.IsZero() || deadline.Before(s.due)) {
		s.due = deadline
	}
}

func (s *state) usage() group.Usage {
	return group.Usage{Members: len(s.members), Bytes: groupBytes + int64(len(s.id)) + s.bytes}
}

// fits checks whether the group may grow by some members and bytes.
func (s *state) fits(growth group.Usage) coordinator.Code {
	total := plus(s.usage(), growth)
	switch {
	case growth.Members > 0 && total.Members > s.env.Config.MaxMembers,
		growth.Bytes > 0 && s.env.Keep && total.Bytes > maxKeptBytes:
		return coordinator.GroupMaxSizeReached
	case !s.account.afford(s.env, total):
		return coordinator.CoordinatorNotAvailable
	}
	return coordinator.None
}

func (s *state) Mark() group.Mark {
	return group.Mark{
		Usage: s.usage(), State: s.state(), ProtocolType: protocolType, Type: coordinator.TypeConsumer, Rebalances: s.rebalances,
	}
}

func (s *state) List() coordinator.Listing {
	return coordinator.Listing{Group: s.id, ProtocolType: protocolType, State: s.state(), Type: coordinator.TypeConsumer}
}

func (s *state) Next() time.Time                  { return s.due }
func (s *state) Idle() bool                       { return len(s.members) == 0 }
func (s *state) Generation() int32                { return s.epoch }
func (s *state) EmptySince() time.Time            { return s.since }
func (s *state) LastCommit() time.Time            { return s.committed }
func (s *state) History() []coordinator.Rebalance { return slices.Clone(s.history) }
