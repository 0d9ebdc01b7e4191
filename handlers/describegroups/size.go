package describegroups

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/encoded"
	"github.com/iggykafka/gateway/core/handler"
)

// This file computes the size of a response before it is built. The coordinator describes groups in
// two passes. The first only measures them, so that the size can be checked against max_frame_size
// and charged to the memory budget. The second copies them.

// The memory of a response's parts in bytes, in addition to their encoded size. A group has an
// entry in the set of distinct IDs, a description and a response struct. A member has a
// description and a response struct.
const (
	groupMemory  = 384
	memberMemory = 256
)

// sizer adds up the encoded size of one response, including the header but not the frame's
// length prefix.
type sizer struct {
	version int16
	call    handler.Call
	base    int64 // size of the response without the groups that the coordinator describes
	sum     int64 // size of the groups measured so far in the current pass
	members int64 // number of members in the groups measured so far
}

// newSizer returns a sizer for a response with the given number of groups, including denied ones.
func newSizer(version int16, groups int, call handler.Call) *sizer {
	layout := encoded.At(version, flexibleSince)
	fixed := layout.Header() + layout.Array(groups) + layout.Tags()
	if version >= 1 {
		fixed += 4 // throttle time
	}
	return &sizer{version: version, call: call, base: fixed}
}

// addDenied adds the entries of groups that the caller may not describe. It fails if those alone
// exceed the frame limit, because the coordinator checks the limit only for the other groups,
// and there may be none.
func (s *sizer) addDenied(ids []string) error {
	for _, id := range ids {
		s.base += groupSize(s.version, &coordinator.Lengths{Group: id})
	}
	if limit := int64(s.call.MaxFrame); len(ids) > 0 && s.base > limit {
		return fmt.Errorf("DescribeGroups response of at least %d bytes exceeds max_frame_size %d", s.base, limit)
	}
	return nil
}

// budget returns a size limit and two callbacks. The coordinator calls Price to get each group's
// encoded size in bytes, and Reserve with their sum. The coordinator counts only groups, so Limit is
// max_frame_size minus the rest of the response.
func (s *sizer) budget() coordinator.DescribeBudget {
	return coordinator.DescribeBudget{
		Limit: int64(s.call.MaxFrame) - s.base,
		Price: func(l coordinator.Lengths) int64 {
			wireSize := groupSize(s.version, &l)
			s.sum += wireSize
			s.members += int64(l.Members)
			return wireSize
		},
		// Reserve ends the pass that measures all groups. Later calls of Price belong to the
		// pass that copies them.
		Reserve: func(ctx context.Context, sum int64) error {
			s.sum = 0
			return s.call.Reserve(ctx, s.base+sum+s.members*memberMemory)
		},
	}
}

// rejectedSize returns a lower bound for the size of a response that the coordinator rejected. The
// coordinator stops measuring at the group that crosses the limit.
func (s *sizer) rejectedSize() int64 {
	return max(s.base+s.sum, int64(s.call.MaxFrame)+1)
}

// groupSize returns the encoded size of one group.
func groupSize(version int16, l *coordinator.Lengths) int64 {
	layout := encoded.At(version, flexibleSince)
	wireSize := 2 + // error code
		layout.String(len(l.Group)) +
		layout.String(len(l.State)) +
		layout.String(len(l.ProtocolType)) +
		layout.String(len(l.Protocol)) +
		layout.Array(l.Members) +
		layout.Tags()*int64(l.Members+1) +
		fieldsSize(version, l.MemberIDs, strWidth) +
		fieldsSize(version, l.ClientIDs, strWidth) +
		fieldsSize(version, l.ClientHosts, strWidth) +
		fieldsSize(version, l.Metadata, bytesWidth) +
		fieldsSize(version, l.Assignments, bytesWidth)
	if version >= 3 {
		wireSize += 4 // authorized operations
	}
	if version >= 4 {
		wireSize += fieldsSize(version, l.InstanceIDs, strWidth)
	}
	if version >= 6 {
		wireSize += layout.NullableString(notFoundMessage(version, l.Group, l.Type, l.State))
	}
	return wireSize
}

// The widths of fixed-size length prefixes. From flexibleSince on (KIP-482), prefixes are
// varints and each struct ends with a tag section, which is empty here and takes one byte.
const (
	strWidth      = 2
	bytesWidth    = 4
	flexibleSince = 5
)

// fieldsSize returns the encoded size of a set of strings or byte arrays, including their length
// prefixes. width is the size of a prefix in versions that are not flexible.
func fieldsSize(version int16, s coordinator.Sum, width int) int64 {
	if version >= flexibleSince {
		return s.Compact()
	}
	return s.Legacy(width)
}
