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

// Traits describe how a coordinator differs from the built-in memory coordinator, which has the
// zero Traits. These are the only permitted differences. Apart from them, every rule (a test of
// the conformance suite) applies to all coordinators.
type Traits struct {
	// Keeps means that a group outlives its members, as Empty, until it is removed, and that a
	// commit by a non-member creates a group.
	Keeps bool
	// OnTime means that background timers enforce session and rebalance timeouts. Otherwise a
	// timeout takes effect only when a request names the group, or while a call waits in it.
	OnTime bool
	// StableOnly means that DescribeGroups follows Kafka: it reports the protocol and metadata
	// only while a group is Stable, and a group that has only pending member IDs is Empty.
	// Otherwise it reports both in every state, and such a group is PreparingRebalance.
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
	if len(traits) > 0 {
		own = traits[len(traits)-1]
	}
	ruleSets := []rules{
		joinRules(), syncRules(), staticRules(), memberRules(), disconnectRules(), readRules(), limitRules(), adminRules(),
		consumerRules(),
	}
	if own.Keeps {
		ruleSets = append(ruleSets, emptyGroupRules())
	}
	if own.Restart != nil {
		ruleSets = append(ruleSets, restartRules())
	}
	for _, set := range ruleSets {
		for name, rule := range set {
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

// openWith opens the coordinator with the default configuration, modified by change.
func (s *suite) openWith(change func(*coordinator.Config)) {
	cfg := coordinator.DefaultConfig()
	if change != nil {
		change(&cfg)
	}
	s.cfg = cfg
	s.Coordinator = s.open(s.T, cfg)
}

// openWithoutDelay opens a coordinator without an initial rebalance delay.
func (s *suite) openWithoutDelay() {
	s.openWith(func(c *coordinator.Config) { c.InitialRebalanceDelay = 0 })
}

// advanceTo advances the virtual clock to d after the start of the rule.
func (s *suite) advanceTo(d time.Duration) {
	time.Sleep(d - time.Since(s.start))
	synctest.Wait()
}

// call is a request in flight.
type call[R any] struct {
	s      *suite
	done   chan R
	cancel context.CancelFunc
}

// begin runs do in a goroutine, and returns once that goroutine has finished or is blocked.
func begin[R any](s *suite, do func(context.Context) R) *call[R] {
	ctx, cancel := context.WithCancel(s.Context())
	c := &call[R]{s, make(chan R, 1), cancel}
	go func() { c.done <- do(ctx) }()
	synctest.Wait()
	return c
}

// requireBlocked requires that the call has not returned yet.
func (c *call[R]) requireBlocked() *call[R] {
	c.s.Helper()
	synctest.Wait()
	require.Empty(c.s, c.done, "unexpected response at %s", time.Since(c.s.start))
	return c
}

// response requires that the call has returned, and returns its result.
func (c *call[R]) response() R {
	c.s.Helper()
	synctest.Wait()
	require.Len(c.s, c.done, 1, "no response at %s", time.Since(c.s.start))
	return <-c.done
}

// disconnect cancels the call, as a closed connection does.
func (c *call[R]) disconnect() R {
	c.cancel()
	return c.response()
}

// joinRequest returns a JoinGroup v3 request for the group "g".
func joinRequest(client string, change ...func(*coordinator.JoinRequest)) coordinator.JoinRequest {
	r := coordinator.JoinRequest{
		Group: "g", ClientID: client, SessionTimeout: 10 * time.Second, RebalanceTimeout: time.Minute,
		ProtocolType: "consumer", Protocols: []coordinator.Protocol{{Name: "range", Metadata: []byte(client)}},
	}
	for _, c := range change {
		c(&r)
	}
	return r
}

// joinOption modifies a JoinGroup request.
type joinOption = func(*coordinator.JoinRequest)

func withMemberID(id string) joinOption { return func(r *coordinator.JoinRequest) { r.MemberID = id } }
func inGroup(group string) joinOption   { return func(r *coordinator.JoinRequest) { r.Group = group } }
func withInstanceID(id string) joinOption {
	return func(r *coordinator.JoinRequest) { r.InstanceID = &id }
}

// joinV4 and joinV9 set the flags of a JoinGroup v4 and v9 request.
func joinV4(r *coordinator.JoinRequest) { r.RequireMemberID = true }
func joinV9(r *coordinator.JoinRequest) { r.RequireMemberID, r.CanSkipAssignment = true, true }

func withTimeouts(session, rebalance time.Duration) joinOption {
	return func(r *coordinator.JoinRequest) { r.SessionTimeout, r.RebalanceTimeout = session, rebalance }
}

func withProtocols(protocols ...coordinator.Protocol) joinOption {
	return func(r *coordinator.JoinRequest) { r.Protocols = protocols }
}

// join starts a JoinGroup request of a client, with the given changes to the default request.
func (s *suite) join(client string, changes ...joinOption) *call[coordinator.JoinResult] {
	return s.sendJoin(joinRequest(client, changes...))
}

func (s *suite) sendJoin(r coordinator.JoinRequest) *call[coordinator.JoinResult] {
	return begin(s, func(ctx context.Context) coordinator.JoinResult { return s.Join(ctx, r) })
}

// requireJoined requires a Join that succeeded.
func (s *suite) requireJoined(c *call[coordinator.JoinResult]) coordinator.JoinResult {
	s.Helper()
	r := c.response()
	require.Equal(s, coordinator.None, r.Code)
	return r
}

// rejoin sends the Join of an existing member.
func (s *suite) rejoin(m coordinator.JoinResult, client string, changes ...joinOption) *call[coordinator.JoinResult] {
	return s.join(client, append([]joinOption{withMemberID(m.MemberID)}, changes...)...)
}

// sync sends a member's SyncGroup. assignments alternates member IDs and their data.
func (s *suite) sync(m coordinator.JoinResult, assignments ...string) *call[coordinator.SyncResult] {
	r := coordinator.SyncRequest{Group: "g", MemberID: m.MemberID, Generation: m.Generation}
	for i := 0; i < len(assignments); i += 2 {
		r.Assignments = append(r.Assignments, coordinator.Assignment{MemberID: assignments[i], Data: []byte(assignments[i+1])})
	}
	return begin(s, func(ctx context.Context) coordinator.SyncResult { return s.Sync(ctx, r) })
}

// requireSynced requires a Sync that succeeded, and returns the assignment.
func (s *suite) requireSynced(c *call[coordinator.SyncResult]) string {
	s.Helper()
	r := c.response()
	require.Equal(s, coordinator.None, r.Code)
	return string(r.Assignment)
}

// heartbeat sends a member's Heartbeat.
func (s *suite) heartbeat(m coordinator.JoinResult) coordinator.Code {
	return s.Heartbeat(s.Context(), requestFrom(m))
}

// requestFrom returns a request that identifies a member and its generation.
func requestFrom(m coordinator.JoinResult) coordinator.HeartbeatRequest {
	return coordinator.HeartbeatRequest{Group: "g", MemberID: m.MemberID, Generation: m.Generation}
}

// staticRequestFrom is like requestFrom, with an instance ID.
func staticRequestFrom(m coordinator.JoinResult, instance string) coordinator.HeartbeatRequest {
	r := requestFrom(m)
	r.InstanceID = &instance
	return r
}

// unlimitedSize is a response size budget that accepts every description, because its Price
// function counts each as 0 bytes.
var unlimitedSize = coordinator.DescribeBudget{Price: func(coordinator.Lengths) int64 { return 0 }}

// describe returns the description of one group.
func (s *suite) describe(group string) coordinator.Description {
	s.Helper()
	d, err := s.Describe(s.Context(), []string{group}, unlimitedSize)
	require.NoError(s, err)
	require.Len(s, d, 1)
	return d[0]
}

// requireNoMembers requires that a group has lost all its members: it is Empty or does not exist,
// depending on the coordinator's traits.
func (s *suite) requireNoMembers(group string) {
	s.Helper()
	d := s.describe(group)
	require.Empty(s, d.Members)
	if s.traits.Keeps {
		require.Equal(s, coordinator.Empty, d.State)
		return
	}
	require.Equal(s, coordinator.Dead, d.State)
	require.NotContains(s, s.listedGroups(), group)
}

// listedGroups returns the ids of the groups that are listed.
func (s *suite) listedGroups() []string {
	var out []string
	for _, l := range s.List(s.Context(), coordinator.Filter{}) {
		out = append(out, l.Group)
	}
	return out
}

// listsExpiredGroups reports whether a group is still listed when all its sessions have expired. That is so
// if it is kept as Empty, or if no timer has removed its members yet.
func (s *suite) listsExpiredGroups() bool { return s.traits.Keeps || !s.traits.OnTime }

// reportedClientID returns the client ID that DescribeGroups should report for a client.
func (s *suite) reportedClientID(client string) string {
	if s.traits.RetainsIdentity {
		return client
	}
	return ""
}

// stablePair opens a coordinator and forms a stable group of two members. It returns their join
// results, the leader's first. Their assignments are "pa" and "pb".
func (s *suite) stablePair(changes ...joinOption) (a, b coordinator.JoinResult) {
	s.Helper()
	s.openWith(nil)
	first, second := s.join("a", changes...), s.join("b", changes...)
	s.advanceTo(6 * time.Second) // the initial delay of 3s, extended once because b joined during it
	a, b = s.requireJoined(first), s.requireJoined(second)
	follower := s.sync(b)
	require.Equal(s, "pa", s.requireSynced(s.sync(a, a.MemberID, "pa", b.MemberID, "pb")))
	require.Equal(s, "pb", s.requireSynced(follower))
	return a, b
}

func ptr[T any](v T) *T { return &v }
