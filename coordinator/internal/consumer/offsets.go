package consumer

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// checkCommit returns None if the consumer group s accepts an OffsetCommit. Despite its type, r
// describes that commit, and r.Generation is the member epoch that it carries. A member that sends
// an older epoch than its current one may still commit the partitions that it has held since that
// older epoch (KIP-1251).
func (s *state) checkCommit(now time.Time, r coordinator.HeartbeatRequest) coordinator.Code {
	if r.Generation < 0 && s.Idle() { // a non-member commits to a group without members
		s.NonMemberCommit = now
		return coordinator.None
	}
	m := s.Find(r.MemberID)
	switch {
	case m == nil:
		return coordinator.UnknownMemberID
	case m.protocols == nil && r.Commit != nil && r.Commit.ClassicOnly: // a KIP-848 member sent OffsetCommit before v9
		return coordinator.UnsupportedVersion
	case r.Generation == m.Epoch:
		return coordinator.None
	case r.Generation > m.Epoch || r.Commit == nil:
		return m.staleCode()
	}
	// A partition's slot records the member that holds the partition, and since which member epoch.
	for _, p := range r.Commit.Partitions {
		if sl := s.byID[p.Topic].slot(p.Index); sl == nil || sl.holder != m || r.Generation < sl.epoch {
			return m.staleCode()
		}
	}
	return coordinator.None
}

// checkFetch returns None if the member exists and has the given epoch, and may therefore fetch
// committed offsets.
func (s *state) checkFetch(memberID string, epoch int32) coordinator.Code {
	switch m := s.Find(memberID); {
	case m == nil:
		return coordinator.UnknownMemberID
	case epoch != m.Epoch:
		return m.staleCode()
	}
	return coordinator.None
}

// staleCode returns the error code for a wrong epoch, which depends on the member's protocol.
func (m *member) staleCode() coordinator.Code {
	if m.protocols != nil { // a classic member
		return coordinator.IllegalGeneration
	}
	return coordinator.StaleMemberEpoch
}
