package window

import "slices"

// maxLateMembers bounds lateMembers. It is the highest delivery limit.
const maxLateMembers = 10

// lateMembers are the members whose locks on a span have expired. They may still be at work, and their acknowledgements
// are honoured: to refuse one would only make a finished job run again. The exception is a rejection while another
// member holds the span, which is ignored. The slice is not stored, and is never modified, because the parts of a split
// span share it.
type lateMembers []string

func (l lateMembers) has(member string) bool { return slices.Contains(l, member) }

func (l lateMembers) with(member string) lateMembers {
	if l.has(member) {
		return l
	}
	newest := l[max(len(l)-maxLateMembers+1, 0):]
	return append(slices.Clip(newest), member)
}
