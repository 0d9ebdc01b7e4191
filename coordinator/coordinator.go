package coordinator

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
)

// Coordinator combines the interfaces that every coordinator must implement. A handler
// depends only on those that it needs.
type Coordinator interface {
	Joiner
	Syncer
	Heartbeater
	Leaver
	CommitChecker
	Describer
	Lister
	Remover
	Historian
	Counter
}

// Joiner implements JoinGroup.
type Joiner interface {
	// Join adds a member to a group, lets an existing member rejoin, or rejects the
	// request. It blocks until the join phase of the rebalance is complete.
	//
	// If ctx is done first, the result's code is NotCoordinator. The member stays in the
	// group and its session timeout starts again. However, a new dynamic member that has
	// not yet received its ID is removed.
	Join(ctx context.Context, r JoinRequest) JoinResult
}

// JoinRequest holds the parameters of a JoinGroup request.
type JoinRequest struct {
	Group      string
	MemberID   string  // empty for a new member
	InstanceID *string // non-nil for a static member (KIP-345)
	ClientID   string  // used as the prefix of a generated member ID
	ClientHost string
	// SessionTimeout must be within the configured range, or the join fails with
	// InvalidSessionTimeout. If RebalanceTimeout is not positive, the session timeout is
	// used in its place.
	SessionTimeout   time.Duration
	RebalanceTimeout time.Duration
	ProtocolType     string
	Protocols        []Protocol // in the member's order of preference
	// RequireMemberID is set for JoinGroup v4 and later (KIP-394). A new dynamic member
	// then receives MemberIDRequired and a member ID, with which it must join again.
	RequireMemberID bool
	// CanSkipAssignment is set for JoinGroup v9 and later, whose clients understand
	// [JoinResult.SkipAssignment] (KIP-814).
	CanSkipAssignment bool
}

// Protocol is one assignment strategy that a member supports.
type Protocol struct {
	Name     string
	Metadata []byte
}

// JoinResult is the result of a Join. If Code is not None, the only other field that is set
// is MemberID.
type JoinResult struct {
	Code         Code
	Generation   int32
	ProtocolType string
	Protocol     string // the protocol selected for the group
	LeaderID     string
	// MemberID is the member ID from the request, or the one generated for a new member. It
	// is empty if the member was removed while it waited.
	MemberID string
	// SkipAssignment tells the leader that it need not compute an assignment.
	SkipAssignment bool
	Members        []JoinedMember // sent only to the leader, sorted by member ID
}

// JoinedMember describes a member to the group's leader.
type JoinedMember struct {
	MemberID   string
	InstanceID *string
	Metadata   []byte // the member's metadata for the selected protocol
}

// Syncer implements SyncGroup.
type Syncer interface {
	// Sync returns the member's assignment. The leader's call supplies the assignments of
	// all members, and the other members' calls block until it has done so. If ctx is done
	// first, the result's code is NotCoordinator.
	Sync(ctx context.Context, r SyncRequest) SyncResult
}

// SyncRequest holds the parameters of a SyncGroup request.
type SyncRequest struct {
	Group      string
	MemberID   string
	InstanceID *string
	Generation int32
	// ProtocolType and Protocol must match the group's unless they are nil. They are nil
	// before SyncGroup v5.
	ProtocolType *string
	Protocol     *string
	Assignments  []Assignment // set only by the leader
}

// Assignment is the leader's assignment for one member.
type Assignment struct {
	MemberID string
	Data     []byte
}

// SyncResult is the result of a Sync. If Code is not None, no other field is set.
type SyncResult struct {
	Code         Code
	ProtocolType string
	Protocol     string
	Assignment   []byte
}

// Heartbeater implements Heartbeat.
type Heartbeater interface {
	// Heartbeat renews the member's session. It returns RebalanceInProgress if the group is
	// preparing a rebalance, which tells the member to join again.
	Heartbeat(ctx context.Context, r HeartbeatRequest) Code
}

// HeartbeatRequest identifies a member and the generation that it considers current.
type HeartbeatRequest struct {
	Group      string
	MemberID   string
	InstanceID *string
	Generation int32 // in a consumer group, the member epoch
	// Commit describes the offsets that are being committed, and may be nil. Only CheckCommit reads it. Consumer and
	// streams groups need it to check a commit with an older member epoch.
	Commit *Commit
}

// Leaver implements LeaveGroup.
type Leaver interface {
	// Leave removes the given members, in order. If the first result is not None, the whole
	// request was rejected. Otherwise, the second result has one code for each identity, in
	// the same order.
	Leave(ctx context.Context, group string, identities []Identity) (Code, []Code)
}

// Identity identifies a member by its member ID, its instance ID or both.
type Identity struct {
	MemberID   string
	InstanceID *string
}

// CommitChecker implements the membership check of OffsetCommit.
type CommitChecker interface {
	// CheckCommit returns None if the member may commit offsets now. In a classic group, that
	// also renews the member's session. Otherwise, CheckCommit returns the error code for the
	// commit. A request with a negative generation, no member ID and no instance ID is a
	// commit by a client outside the group.
	CheckCommit(ctx context.Context, r HeartbeatRequest) Code
}

// Describer implements DescribeGroups.
type Describer interface {
	// Describe returns one description for each distinct ID, in order of first appearance.
	// b is the size budget of the response. Describe first applies each group's expired
	// timeouts, and calls b.Price for the group's size in bytes. It copies the descriptions
	// only if their total size is within b.Limit.
	//
	// Describe returns ErrTooLarge and no descriptions if the total exceeds b.Limit, even
	// if that is because a group grew during the call. It returns an error from b.Reserve
	// unchanged. A coordinator that is still loading its groups waits, and returns an error
	// if ctx is done or the coordinator stops first.
	Describe(ctx context.Context, ids []string, b DescribeBudget) ([]Description, error)
}

// DescribeBudget is the size budget of a Describe response, which is checked before the response is built.
// A handler can take it from its call:
//
//	coordinator.DescribeBudget{Limit: int64(call.MaxFrame), Price: sizeOf, Reserve: call.Reserve}
type DescribeBudget struct {
	// Limit is the maximum total size in bytes, as computed by Price. Zero does not mean unlimited.
	Limit int64
	// Price returns the number of bytes that one group adds to the response, or an upper estimate.
	// It is required, and may be called more than once for a group.
	Price func(Lengths) int64
	// Reserve is called once with the total size, before anything is copied, so that the
	// caller can reserve memory. It may be nil.
	Reserve func(ctx context.Context, sum int64) error
}

// Description describes a group for DescribeGroups. For a group that does not exist, State
// is Dead and only Group is set. A group that is not a classic group is described in the
// same way, except that Type is also set.
type Description struct {
	Group        string
	State        State
	ProtocolType string
	// Protocol is the selected protocol. The memory coordinator reports it in every state.
	// The durable coordinator reports it, and the members' metadata, only while the group
	// is Stable.
	Protocol string
	Members  []MemberDescription
	Type     string // empty for a classic group and for a group that does not exist
}

// MemberDescription describes a member for DescribeGroups.
type MemberDescription struct {
	MemberID   string
	InstanceID *string
	ClientID   string // empty unless Config.RetainClientIdentity is in effect
	ClientHost string
	Metadata   []byte // for the selected protocol; empty if there is none
	Assignment []byte
}

// Lister implements ListGroups.
type Lister interface {
	// List returns the groups that match the filter, sorted by ID. It does not apply
	// expired timeouts, so it may include groups whose members have all expired.
	List(ctx context.Context, f Filter) []Listing
}

// Filter selects groups by state and type. An empty list matches every group. Otherwise,
// one of the list's entries must equal the group's value, ignoring case and surrounding
// whitespace.
type Filter struct {
	States []string
	Types  []string
}

// Accepts reports whether a group with the given type and state matches the filter.
func (f Filter) Accepts(groupType string, state State) bool {
	accepts := func(values []string, value string) bool {
		return len(values) == 0 || slices.ContainsFunc(values, func(s string) bool { return strings.EqualFold(strings.TrimSpace(s), value) })
	}
	return accepts(f.Types, groupType) && accepts(f.States, string(state))
}

// Listing describes a group for ListGroups.
type Listing struct {
	Group        string
	ProtocolType string
	State        State
	Type         string // empty for a classic group
}

// GroupType returns the group's type, such as TypeClassic or TypeConsumer.
func (l Listing) GroupType() string { return cmp.Or(l.Type, TypeClassic) }

// Remover implements DeleteGroups.
type Remover interface {
	// Remove deletes a group that has no members. It returns NonEmptyGroup if the group has
	// members or pending member IDs, and GroupIDNotFound if the coordinator does not know
	// the group. The caller deletes the group's committed offsets afterwards.
	Remove(ctx context.Context, group string) Code
}

// Historian reports a group's recent rebalances. The history is only for diagnostics: no
// behavior depends on it, and it is lost on restart.
type Historian interface {
	// History returns the group's most recent rebalances, oldest first, up to
	// HistoryLength. It returns none if the group does not exist.
	History(ctx context.Context, group string) []Rebalance
}

// HistoryLength is the number of rebalances that are kept for each group.
const HistoryLength = 16

// Rebalance describes a completed rebalance.
type Rebalance struct {
	// Began is the time at which the rebalance started. Completed is the time at which the
	// members received the new generation.
	Began, Completed time.Time
	Generation       int32
	Members          int
	Protocol         string
	// Reason is a human-readable description of what triggered the rebalance.
	Reason string
}

// RebalanceWatcher is the optional capability to report what holds up a rebalance, in a group of any
// type. Callers find it with [As].
type RebalanceWatcher interface {
	// AwaitedMembers returns the members that a rebalance waits for, by ID, each with the time at which
	// the group stops waiting. It does not apply expired timeouts.
	AwaitedMembers(group string) map[string]time.Time
}

// Counter reports totals across all groups.
type Counter interface {
	// Count returns the current totals. It is cheap, because it does not visit any group.
	Count() Counts
}

// AbandonedFinder is the optional capability to find groups that are still included in List and
// Count although all their members' sessions have expired. The memory coordinator has such groups,
// because it usually removes expired members only when a request names the group. Callers find the
// capability with [As].
type AbandonedFinder interface {
	// FindAbandoned returns, by ID, the groups whose sessions have all expired. It visits
	// every group, and changes none.
	FindAbandoned() map[string]Abandoned
}

// Abandoned holds the state and the number of members with which Count reports a group whose
// sessions have all expired.
type Abandoned struct {
	State   State
	Members int
}

// Counts holds a coordinator's totals.
type Counts struct {
	Groups     map[State]int // a state without groups may be omitted
	Members    int
	Bytes      int64  // memory used by the state of all groups
	Rebalances uint64 // rebalances completed since startup
}

// TypeClassic is the type of a group that uses the classic protocol.
const TypeClassic = "classic"

// State is the state of a group, with the name that Kafka uses.
type State string

// These are the states of a classic group. Dead only means that the group does not exist. A
// coordinator that deletes a group when its last member leaves has no Empty groups.
const (
	Empty               State = "Empty"
	PreparingRebalance  State = "PreparingRebalance"
	CompletingRebalance State = "CompletingRebalance"
	Stable              State = "Stable"
	Dead                State = "Dead"
)
