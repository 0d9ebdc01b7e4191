package machine

import (
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
	"github.com/iggykafka/gateway/core/lists"
)

// Entry is a pointer to the member type of a protocol, which embeds an [Identity] (the member's IDs
// and timeouts) and a [Member] (its epoch and deadlines).
type Entry interface {
	comparable
	AsIdentity() *Identity
	AsMember() *Member
}

func (i *Identity) AsIdentity() *Identity { return i }
func (m *Member) AsMember() *Member       { return m }

// Roster is a group's list of members, together with its [Core], which has the epochs, timeouts and
// size. M is the protocol's member type. Methods that look up a member return a nil M if there is
// none.
type Roster[M Entry] struct {
	Core
	Members    []M          // sorted by member ID
	ByInstance map[string]M // the static members, by instance ID
}

// NewRoster returns a group without members.
func NewRoster[M Entry](id, groupType string, env Env) Roster[M] {
	return Roster[M]{Core: newCore(id, groupType, env), ByInstance: map[string]M{}}
}

func (r *Roster[M]) position(id string) (int, bool) {
	return slices.BinarySearchFunc(r.Members, id, func(m M, id string) int { return strings.Compare(m.AsIdentity().ID, id) })
}

// Find returns the member with an ID.
func (r *Roster[M]) Find(id string) (m M) {
	if i, ok := r.position(id); ok {
		return r.Members[i]
	}
	return m
}

// HasMember implements [Machine].
func (r *Roster[M]) HasMember(id string) bool {
	_, found := r.position(id)
	return found
}

// MemberIDs implements [Machine].
func (r *Roster[M]) MemberIDs() []string {
	return lists.Map(r.Members, func(m M) string { return m.AsIdentity().ID })
}

// EndSession implements [Machine].
func (r *Roster[M]) EndSession(now time.Time, memberID string) {
	if r.HasMember(memberID) {
		r.RenewSession(r.Find(memberID).AsMember(), now)
	}
}

// AddMember adds a member. Its ID and instance ID must not change until RemoveMember.
func (r *Roster[M]) AddMember(m M) {
	identity := m.AsIdentity()
	i, _ := r.position(identity.ID)
	r.Members, r.MemberCount = slices.Insert(r.Members, i, m), r.MemberCount+1
	if identity.Instance != "" {
		r.ByInstance[identity.Instance] = m
	}
}

// RemoveMember removes a member from the list.
func (r *Roster[M]) RemoveMember(m M) {
	i, _ := r.position(m.AsIdentity().ID)
	r.Members, r.MemberCount = slices.Delete(r.Members, i, i+1), r.MemberCount-1
	delete(r.ByInstance, m.AsIdentity().Instance)
}

// FindSender returns the member that a request names. An instance ID must belong to that member.
func (r *Roster[M]) FindSender(id string, instance *string) (none M, _ Outcome) {
	m, static := r.Find(id), r.ByInstance[ValueOr(instance, "")]
	switch {
	case instance != nil && static == none:
		return none, Refuse(coordinator.UnknownMemberID, "Instance id %s is unknown.", *instance)
	case instance != nil && static != m:
		return none, Refuse(coordinator.FencedInstanceID, "Static member %s with instance id %s was fenced by member %s.", id, *instance, static.AsIdentity().ID)
	case m == none:
		return none, UnknownMember(r.ID, id)
	}
	return m, Outcome{}
}

// FindForJoin finds the existing member for a join request: the member with that ID, or the static
// member that the sender replaces. It returns nil for a new member. A static member may be replaced
// only if the callback released returns true, which means that it has given up its instance ID.
func (r *Roster[M]) FindForJoin(id string, instance *string, released func(M) bool) (none M, _ Outcome) {
	switch m, static := r.Find(id), r.ByInstance[ValueOr(instance, "")]; {
	case static == none || static == m:
		return m, Outcome{}
	case m == none && released(static):
		return static, Outcome{}
	default:
		return none, Refuse(coordinator.UnreleasedInstanceID,
			"Static member %s with instance id %s cannot join the group because the instance id is owned by %s member.", id, *instance, static.AsIdentity().ID)
	}
}

// ExpireMembers calls remove for the members whose session or rebalance timeout has passed, and
// increments the group epoch if there are any. It returns false, without checking the members, if
// it is too early for any timeout.
func (r *Roster[M]) ExpireMembers(now time.Time, remove func(M)) bool {
	if !DeadlinePassed(r.nextExpiry, now) {
		return false
	}
	r.nextExpiry = time.Time{}
	reason := ""
	for _, entry := range slices.Clone(r.Members) {
		m := entry.AsMember()
		if why := m.expiryReason(now); why != "" {
			reason = why
			if id := entry.AsIdentity(); r.Env.OnOverdue != nil && !r.awaitedUntil(m).IsZero() {
				r.Env.OnOverdue(r.ID, coordinator.MemberDescription{
					MemberID: id.ID, InstanceID: NilIfZero(id.Instance), ClientID: id.ClientID, ClientHost: id.ClientHost,
				})
			}
			remove(entry)
		} else {
			r.scheduleExpiry(m.sessionEnd)
			r.scheduleExpiry(m.rebalanceEnd)
		}
	}
	if reason != "" {
		r.BumpEpoch(now, reason)
	}
	return true
}

// AwaitedMembers implements [Machine].
func (r *Roster[M]) AwaitedMembers() map[string]time.Time {
	awaited := map[string]time.Time{}
	for _, m := range r.Members {
		if until := r.awaitedUntil(m.AsMember()); !until.IsZero() {
			awaited[m.AsIdentity().ID] = until
		}
	}
	return awaited
}

// Postpone implements [Machine]. It need not change r.nextExpiry, which is only a lower bound for
// the next timeout.
func (r *Roster[M]) Postpone(d time.Duration) {
	for _, entry := range r.Members {
		m := entry.AsMember()
		for _, deadline := range []*time.Time{&m.sessionEnd, &m.rebalanceEnd} {
			if !deadline.IsZero() {
				*deadline = deadline.Add(d)
			}
		}
	}
}

// AllExpired implements [Machine].
func (r *Roster[M]) AllExpired(now time.Time) bool {
	return !slices.ContainsFunc(r.Members, func(m M) bool { return m.AsMember().expiryReason(now) == "" })
}

// ResumeMember validates a member that was read from a snapshot, starts its timeouts, and counts it
// as reconciled if it has reached its target assignment. Errors are recorded in reader. The caller
// then adds the member with [Roster.AddMember].
func (r *Roster[M]) ResumeMember(reader *codec.Reader, entry M, now time.Time) {
	identity, m := entry.AsIdentity(), entry.AsMember()
	_, taken := r.ByInstance[identity.Instance]
	// Require records an error if its condition is false. Idle means that there are no members yet.
	reader.Require(r.Idle() || r.Members[r.MemberCount-1].AsIdentity().ID < identity.ID, "members are out of order")
	reader.Require(!taken, "members share an instance ID")
	r.RenewSession(m, now.Add(identity.SessionTimeout))
	if m.Progress == Revoking {
		r.StartRebalanceTimeout(m, now.Add(identity.RebalanceTimeout))
	}
	if r.IsReconciled(m) {
		r.reconciled++
	}
}
