package window

import "slices"

// maxLateMembers bounds silence.late. It is the highest delivery limit.
const maxLateMembers = 10

// silence describes the deliveries of a span that no member has acknowledged. It is not stored.
type silence struct {
	// deliveries counts the latest deliveries in a row that ended without an acknowledgement.
	deliveries int16
	// late has the members whose locks have expired. They may still be at work, and their acknowledgements are honoured:
	// to refuse one would only make a finished job run again. It is never modified, because the parts of a split span
	// share it.
	late []string
}

func (s *silence) equal(other *silence) bool {
	return s.deliveries == other.deliveries && slices.Equal(s.late, other.late)
}

func (s *silence) awaits(member string) bool { return slices.Contains(s.late, member) }

// await adds a member whose lock has expired.
func (s *silence) await(member string) {
	if !s.awaits(member) {
		newest := s.late[max(len(s.late)-maxLateMembers+1, 0):]
		s.late = append(slices.Clip(newest), member)
	}
}
