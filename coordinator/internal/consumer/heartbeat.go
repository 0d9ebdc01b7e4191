package consumer

import (
	"cmp"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
)

// This file handles ConsumerGroupHeartbeat (KIP-848). A member's "profile" is the IDs, timeouts and
// subscription that it sends, and its "target" is the partitions that the assignor has chosen for
// it. A request comes with a Catalog, the list of the cluster's topics, whose version grows
// whenever that list changes. A negative epoch in a request means that the member leaves. The
// receiver s is the state of one consumer group.

// Heartbeat is a ConsumerGroupHeartbeat request, together with the values that the coordinator
// determines for it.
type Heartbeat struct {
	// Request always has a member ID. The group never calls the function Request.Match, which
	// matches a regular expression against the topics. The caller does, and sets Matched.
	Request        coordinator.ConsumerHeartbeatRequest
	SessionTimeout time.Duration
	// AssignmentInterval is the minimum time from a target assignment to the next one.
	AssignmentInterval time.Duration
	// Pattern is the regular expression that [Group.PatternToMatch] returned, and Matched holds the
	// names of the topics that match it. Both are empty if no matching was needed.
	Pattern string
	Matched []string
}

// Response is the result of a heartbeat, without the heartbeat interval.
type Response struct {
	coordinator.ConsumerHeartbeatResult
	// Unsaved means that the response must wait until the group's state is saved.
	Unsaved bool
}

// rematchInterval is how often a pattern is matched again while no topic changes, so
// that changed ACLs take effect.
const rematchInterval = time.Minute

// PatternToMatch returns the subscription's regular expression if it must be matched against the
// topics before the heartbeat is applied, and otherwise "". The caller does the matching without
// holding the group's lock, because it is slow and calls the authorizer.
func (g *Group) PatternToMatch(now time.Time, r coordinator.ConsumerHeartbeatRequest) string {
	var m *member
	if g.consumer != nil {
		m = g.consumer.Find(r.MemberID)
	}
	switch {
	case r.Epoch < 0: // the member leaves
		return ""
	case r.Epoch == coordinator.JoinEpoch:
		return machine.ValueOr(r.Pattern, "")
	case m == nil:
		return ""
	}
	pattern := machine.ValueOr(r.Pattern, m.subscription.pattern)
	// Match if the pattern is new, the topics have changed since the last match (matchedCatalog is
	// the catalog version of that match), another member has noticed a change, or rematchInterval
	// has passed.
	due := m.lastRematch < g.consumer.rematches.latest || machine.DeadlinePassed(m.rematchAt, now)
	if pattern != m.subscription.pattern || r.Catalog != nil && (r.Catalog.Version > m.matchedCatalog || due) {
		return pattern
	}
	return ""
}

// heartbeat applies a ConsumerGroupHeartbeat request. It updates the member's subscription and
// settings, starts a new group epoch if necessary, recomputes the target assignment, and moves the
// member one step towards its target.
func (s *state) heartbeat(now time.Time, h Heartbeat) Response {
	r := h.Request
	var owned ownedPartitions
	if r.Owned != nil {
		owned = ownedPartitionsOf(r.Owned, func(tp coordinator.TopicPartitions) *topic { return s.byID[tp.ID] })
	}
	m, refusal := s.sender(r, owned)
	switch {
	case refusal.Code != coordinator.None:
		return responseOf(refusal)
	case r.Epoch < 0:
		return s.leave(now, m, r.Epoch)
	}

	isNew, memberChange := m == nil, ""
	p, matched := s.profileOf(m, h)
	// A process that joins in a member's place may have other permissions, so it must not inherit the
	// topics that the member has matched. Dropping them would move the member's partitions away and
	// back. The client retries instead, and the partitions wait for it.
	if r.Epoch == coordinator.JoinEpoch && !matched && len(p.subscription.matched) > 0 {
		return refuse(coordinator.CoordinatorLoadInProgress, "The regular expression cannot be matched while the topics cannot be read.")
	}
	if isNew || p != m.profile {
		if code := s.reserveForProfile(m, &p, r.Catalog); code != coordinator.None {
			return responseOf(s.RefuseGrowth(code)) // the group has reached a size limit
		}
		// If m has another member ID, or uses the classic protocol (m.protocols is not nil), the
		// sender is a new process that replaces the static member m.
		if !isNew && (m.ID != p.ID || m.protocols != nil) {
			s.resetStaticMember(m, coordinator.JoinEpoch)
			m.matchedCatalog = 0 // the new process may have other permissions
		}
		if matched {
			s.compareMatch(m, p.subscription, r.Catalog.Version)
		}
		m, memberChange = s.putMember(m, p) // "" unless the change needs a new assignment
	}
	if matched {
		s.recordMatch(m, r.Catalog.Version, now)
	}
	s.restartSession(m, now)

	bumpReason := memberChange
	if s.refreshTopics(r.Catalog) {
		bumpReason = cmp.Or(memberChange, "a subscribed topic changed")
	}
	if bumpReason != "" {
		s.BumpEpoch(now, bumpReason)
	}
	// If the assignor fails, only a new member gets an error. The others keep their assignments.
	if err := s.assign(now, h.AssignmentInterval); err != nil && isNew {
		s.remove(m)
		return refuse(coordinator.UnknownServerError, "Failed to compute a new target assignment for epoch %d: %v", s.Epoch, err)
	}

	// Send the assignment even if it is unchanged when the member may have missed a response. That
	// is the case if its epoch is old, or if it has sent its rebalance timeout, owned partitions
	// and subscription together, as clients do after an error.
	sentAllFields := r.RebalanceTimeout >= 0 && r.Owned != nil && (r.Topics != nil || r.Pattern != nil)
	sendAssignment := r.Epoch != m.Epoch || sentAllFields
	if !s.IsReconciled(&m.Member) || memberChange != "" {
		before := m.Epoch
		// reconcile moves the member towards its target, and reports whether its assignment
		// changed.
		sendAssignment = s.reconcile(m, owned, now) || sendAssignment
		if m.Epoch != before {
			m.PreviousEpoch = r.Epoch
		}
	}
	response := Response{Unsaved: s.HasUnsavedChange(&m.Member)}
	response.MemberID, response.Epoch = m.ID, m.Epoch
	if sendAssignment {
		response.Assignment = m.assignment()
	}
	return response
}

// sender returns the member that sent a request, or the static member that the sender replaces. It
// returns nil for a new member, and an error outcome if the sender is unknown or fenced. A member
// may send its previous epoch, because a response may have been lost. In that case, every partition
// that it reports in owned must still be recorded as its own.
func (s *state) sender(r coordinator.ConsumerHeartbeatRequest, owned ownedPartitions) (*member, machine.Outcome) {
	if r.Epoch == coordinator.JoinEpoch {
		// A static member can be replaced if it uses the classic protocol or has left temporarily.
		replaceable := func(m *member) bool { return m.protocols != nil || m.Epoch == coordinator.StaticLeaveEpoch }
		return s.FindForJoin(r.MemberID, r.InstanceID, replaceable)
	}
	m, refusal := s.FindSender(r.MemberID, r.InstanceID)
	switch {
	case m == nil:
		return nil, refusal
	case m.protocols != nil: // the ID belongs to a classic member
		return nil, machine.UnknownMember(s.ID, r.MemberID)
	case r.Epoch < 0, r.Epoch == m.Epoch:
	case r.Epoch > m.Epoch || r.Epoch != m.PreviousEpoch || !owned.allHeldBy(m):
		return nil, s.Fenced(&m.Member, r.Epoch, "")
	}
	return m, machine.Outcome{}
}

// profileOf returns a member's profile (its IDs, timeouts and subscription) after a heartbeat. m is
// nil for a new member. Fields that the request omits keep their values. matched reports whether
// the subscription uses the newly matched topics in h.Matched.
func (s *state) profileOf(m *member, h Heartbeat) (p profile, matched bool) {
	r, cfg := h.Request, s.env.Config
	var current *subscription
	var names, matches []string
	if m != nil {
		current = m.subscription
	}
	pattern := machine.ValueOr(r.Pattern, "")
	if r.Epoch == coordinator.JoinEpoch {
		p.Identity = machine.NewIdentity(cfg, r.MemberID, r.InstanceID, r.ClientID, r.ClientHost)
	} else {
		p, names, pattern = m.profile, current.names, machine.ValueOr(r.Pattern, current.pattern)
	}
	p.Rack, p.assignor, p.SessionTimeout = machine.ValueOr(r.RackID, p.Rack), machine.ValueOr(r.Assignor, p.assignor), h.SessionTimeout
	if r.RebalanceTimeout >= 0 {
		p.SetRebalanceTimeout(cfg, r.RebalanceTimeout)
	}
	if r.Topics != nil {
		names = r.Topics
	}
	matched = pattern != "" && pattern == h.Pattern && r.Catalog != nil
	if matched {
		matches = h.Matched
	} else if current != nil && pattern == current.pattern {
		matches = current.matched
	} else if m != nil {
		m.matchedCatalog = 0 // the new pattern has not been matched yet, so the next heartbeat must do that
	}
	p.subscription = s.subscribe(current, names, pattern, matches)
	return p, matched
}

// leave removes a member. A static member that sends StaticLeaveEpoch (-2) intends to return, so it
// stays in the group and keeps its assignment until its session expires.
func (s *state) leave(now time.Time, m *member, epoch int32) Response {
	if epoch == coordinator.StaticLeaveEpoch {
		s.resetStaticMember(m, epoch)
	} else {
		s.remove(m)
		s.BumpEpoch(now, "a member left")
	}
	response := Response{Unsaved: s.env.Keep} // Keep means that groups are persistent
	response.MemberID, response.Epoch = m.ID, epoch
	return response
}
