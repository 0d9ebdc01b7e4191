package coordinatortest

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// Open returns a new coordinator without groups. It registers any shutdown with t.Cleanup.
type Open func(t *testing.T, cfg coordinator.Config) coordinator.Coordinator

// Traits describe how a coordinator differs from the memory coordinator, which has the zero
// Traits. These are the only permitted differences; every other rule applies to all
// coordinators.
type Traits struct {
	// Keeps means that a group outlives its members, as Empty, until it is removed, and that a
	// commit by a non-member creates a group.
	Keeps bool
	// OnTime means that timers expire sessions and rebalances. Otherwise they expire only when
	// a request names the group, or while a call waits in it.
	OnTime bool
	// StableOnly means that DescribeGroups follows Kafka: it reports the protocol and metadata
	// only while Stable, and reports a group that has only pending IDs as Empty. Otherwise it
	// reports them in every phase, and such a group as PreparingRebalance.
	StableOnly bool
	// RetainsIdentity means that client IDs and hosts are kept if RetainClientIdentity is auto.
	RetainsIdentity bool
	// AbsentCommit is the error code for a commit with a generation to a group that does not
	// exist. None means UnknownMemberID.
	AbsentCommit coordinator.Code
	// Restart kills old as a crash would, and opens a new coordinator on its stored state. It
	// is nil if groups do not survive a restart.
	Restart func(t *testing.T, old coordinator.Coordinator, cfg coordinator.Config) coordinator.Coordinator
}

// Conform runs the conformance suite, which tests the rules of the group protocol that are
// observable through the interface. Pass one Traits value if the coordinator differs from the
// memory coordinator.
//
// Every rule runs in a testing/synctest bubble, where time advances only when all goroutines
// are blocked. The coordinator must therefore use package time for its clock, and stop its
// goroutines when the test ends.
func Conform(t *testing.T, open Open, traits ...Traits) {
	var own Traits
	for _, own = range traits {
	}
	topics := []rules{
		joinRules(), syncRules(), staticRules(), memberRules(), contextRules(), readRules(), limitRules(), adminRules(),
		consumerRules(),
	}
	if own.Keeps {
		topics = append(topics, keepRules())
	}
	if own.Restart != nil {
		topics = append(topics, restartRules())
	}
	for _, topic := range topics {
		for name, rule := range topic {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { rule(&suite{T: t, open: open, traits: own, start: time.Now()}) })
			})
		}
	}
}

// rules holds the tests for one subject, by name.
type rules map[string]func(*suite)

// suite is the fixture for one rule.
type suite struct {
	*testing.T
	coordinator.Coordinator
	open   Open
	traits Traits
	cfg    coordinator.Config
	start  time.Time
}

// config opens the coordinator with the default configuration, modified by change.
func (s *suite) config(change func(*coordinator.Config)) {
	cfg := coordinator.DefaultConfig()
	if change != nil {
		change(&cfg)
	}
	s.cfg = cfg
	s.Coordinator = s.open(s.T, cfg)
}

// quick opens a coordinator without an initial delay.
func (s *suite) quick() { s.config(func(c *coordinator.Config) { c.InitialRebalanceDelay = 0 }) }

// until sleeps until a time since the start of the rule.
func (s *suite) until(d time.Duration) {
	time.Sleep(d - time.Since(s.start))
	synctest.Wait()
}

// call is a request in flight.
type call[R any] struct {
	s      *suite
	done   chan R
	cancel context.CancelFunc
}

// begin runs do in a goroutine, and returns once that has finished or is blocked.
func begin[R any](s *suite, do func(context.Context) R) *call[R] {
	ctx, cancel := context.WithCancel(s.Context())
	c := &call[R]{s, make(chan R, 1), cancel}
	go func() { c.done <- do(ctx) }()
	synctest.Wait()
	return c
}

// waits requires that the call has not returned yet.
func (c *call[R]) waits() *call[R] {
	c.s.Helper()
	synctest.Wait()
	require.Empty(c.s, c.done, "answered at %s", time.Since(c.s.start))
	return c
}

// answer requires that the call has returned, and returns its result.
func (c *call[R]) answer() R {
	c.s.Helper()
	synctest.Wait()
	require.Len(c.s, c.done, 1, "no answer at %s", time.Since(c.s.start))
	return <-c.done
}

// cut cancels the call, as a closed connection does.
func (c *call[R]) cut() R {
	c.cancel()
	return c.answer()
}

// request returns a JoinGroup v3 request for the group g.
func request(client string, change ...func(*coordinator.JoinRequest)) coordinator.JoinRequest {
	r := coordinator.JoinRequest{
		Group: "g", ClientID: client, SessionTimeout: 10 * time.Second, RebalanceTimeout: time.Minute,
		ProtocolType: "consumer", Protocols: []coordinator.Protocol{{Name: "range", Metadata: []byte(client)}},
	}
	for _, c := range change {
		c(&r)
	}
	return r
}

// change modifies a JoinGroup request. The functions below set its member ID (as), group (in),
// instance ID (static), version (v4, v9), timeouts (lasting) and protocols (listing).
type change = func(*coordinator.JoinRequest)

func as(id string) change           { return func(r *coordinator.JoinRequest) { r.MemberID = id } }
func in(group string) change        { return func(r *coordinator.JoinRequest) { r.Group = group } }
func static(id string) change       { return func(r *coordinator.JoinRequest) { r.InstanceID = &id } }
func v4(r *coordinator.JoinRequest) { r.RequireMemberID = true }
func v9(r *coordinator.JoinRequest) { r.RequireMemberID, r.CanSkipAssignment = true, true }

func lasting(session, rebalance time.Duration) change {
	return func(r *coordinator.JoinRequest) { r.SessionTimeout, r.RebalanceTimeout = session, rebalance }
}

func listing(protocols ...coordinator.Protocol) change {
	return func(r *coordinator.JoinRequest) { r.Protocols = protocols }
}

// join starts a JoinGroup request of a client, with the given changes to the default request.
func (s *suite) join(client string, changes ...change) *call[coordinator.JoinResult] {
	return s.joinAs(request(client, changes...))
}

func (s *suite) joinAs(r coordinator.JoinRequest) *call[coordinator.JoinResult] {
	return begin(s, func(ctx context.Context) coordinator.JoinResult { return s.Join(ctx, r) })
}

// joined requires a Join that succeeded.
func (s *suite) joined(c *call[coordinator.JoinResult]) coordinator.JoinResult {
	s.Helper()
	r := c.answer()
	require.Equal(s, coordinator.None, r.Code)
	return r
}

// again sends the Join of an existing member.
func (s *suite) again(m coordinator.JoinResult, client string, changes ...change) *call[coordinator.JoinResult] {
	return s.join(client, append([]change{as(m.MemberID)}, changes...)...)
}

// sync sends a member's SyncGroup. give alternates member IDs and their assignments.
func (s *suite) sync(m coordinator.JoinResult, give ...string) *call[coordinator.SyncResult] {
	r := coordinator.SyncRequest{Group: "g", MemberID: m.MemberID, Generation: m.Generation}
	for i := 0; i < len(give); i += 2 {
		r.Assignments = append(r.Assignments, coordinator.Assignment{MemberID: give[i], Data: []byte(give[i+1])})
	}
	return begin(s, func(ctx context.Context) coordinator.SyncResult { return s.Sync(ctx, r) })
}

// synced requires a Sync that succeeded, and returns the assignment.
func (s *suite) synced(c *call[coordinator.SyncResult]) string {
	s.Helper()
	r := c.answer()
	require.Equal(s, coordinator.None, r.Code)
	return string(r.Assignment)
}

// beat sends a member's Heartbeat.
func (s *suite) beat(m coordinator.JoinResult) coordinator.Code {
	return s.Heartbeat(s.Context(), of(m))
}

// of returns a request that identifies a member and its generation.
func of(m coordinator.JoinResult) coordinator.HeartbeatRequest {
	return coordinator.HeartbeatRequest{Group: "g", MemberID: m.MemberID, Generation: m.Generation}
}

// fenced is like of, with an instance ID.
func fenced(m coordinator.JoinResult, instance string) coordinator.HeartbeatRequest {
	r := of(m)
	r.InstanceID = &instance
	return r
}

// generous is a size budget that accepts every description.
var generous = coordinator.Bill{Price: func(coordinator.Lengths) int64 { return 0 }}

// describe returns the description of one group.
func (s *suite) describe(group string) coordinator.Description {
	s.Helper()
	d, err := s.Describe(s.Context(), []string{group}, generous)
	require.NoError(s, err)
	require.Len(s, d, 1)
	return d[0]
}

// requireAlone requires that a group has lost all its members: it is Empty or does not exist,
// depending on the coordinator's traits.
func (s *suite) requireAlone(group string) {
	s.Helper()
	d := s.describe(group)
	require.Empty(s, d.Members)
	if s.traits.Keeps {
		require.Equal(s, coordinator.Empty, d.State)
		return
	}
	require.Equal(s, coordinator.Dead, d.State)
	require.NotContains(s, s.listed(), group)
}

// listed returns the ids of the groups that are listed.
func (s *suite) listed() []string {
	var out []string
	for _, l := range s.List(s.Context(), coordinator.Filter{}) {
		out = append(out, l.Group)
	}
	return out
}

// identity returns the client ID that DescribeGroups should report for a client.
func (s *suite) identity(client string) string {
	if s.traits.RetainsIdentity {
		return client
	}
	return ""
}

// pair returns a stable group of two members, the leader first.
func (s *suite) pair(changes ...change) (a, b coordinator.JoinResult) {
	s.Helper()
	s.config(nil)
	first, second := s.join("a", changes...), s.join("b", changes...)
	s.until(6 * time.Second) // the initial delay, extended once
	a, b = s.joined(first), s.joined(second)
	follower := s.sync(b)
	require.Equal(s, "pa", s.synced(s.sync(a, a.MemberID, "pa", b.MemberID, "pb")))
	require.Equal(s, "pb", s.synced(follower))
	return a, b
}

func ptr[T any](v T) *T { return &v }
