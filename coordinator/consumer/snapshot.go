package consumer

import (
	"encoding/binary"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// A consumer group is saved as version 2 of the group snapshot; a classic group stays
// version 1. Numbers are unsigned varints. Strings and lists start with their length.
//
//	version        1 byte, 2
//	group epoch, assignment epoch
//	empty since    ms since 1970; 0 while there are members
//	protocol       the last that a classic member was given
//	subscriptions  list of: topic names, pattern, matched topic names
//	members        list, by member ID, of:
//	  member ID, instance ID, rack, client ID, client host, assignor
//	  session timeout, rebalance timeout   ms
//	  subscription     index
//	  epoch + 2, previous epoch
//	  progress         0 settled, 1 revoking, 2 unreleased
//	  classic protocols   list of: name, metadata; empty for other members
//	topics         list, by name and ID, of:
//	  name, ID (a string of 16 bytes), number of partitions that exist
//	  partitions   list of:
//	    target, holder    member index + 1; 0 for none
//	    if it has a holder: 2 × the epoch of the assignment, + 1 if it is being revoked
//
// Timeouts are not saved. They start again when the group is restored.
const snapshotVersion = 2

// epochOffset makes every member epoch a non-negative number.
const epochOffset = -int64(coordinator.StaticLeaveEpoch)

func (s *state) Snapshot() []byte {
	var since int64
	if !s.since.IsZero() {
		since = max(1, s.since.UnixMilli())
	}
	b := append(make([]byte, 0, 64+s.bytes/8), snapshotVersion)
	b = appendNumber(appendNumber(appendNumber(b, s.epoch), s.assignmentEpoch), since)
	b = appendString(b, s.protocol)

	b = appendNumber(b, len(s.subscriptions))
	indexes := make(map[*subscription]int, len(s.subscriptions))
	for _, m := range s.members {
		if _, ok := indexes[m.subscription]; !ok {
			indexes[m.subscription] = len(indexes)
			b = append(b, m.subscription.key...)
		}
	}
	b = appendNumber(b, len(s.members))
	for _, m := range s.members {
		b = m.appendTo(b, indexes[m.subscription])
	}
	s.number()
	b = appendNumber(b, len(s.topics))
	for _, t := range s.topics {
		b = t.appendTo(b)
	}
	return b
}

func (m *member) appendTo(b []byte, subscription int) []byte {
	for _, text := range [...]string{m.id, m.instance, m.rack, m.clientID, m.clientHost, m.assignor} {
		b = appendString(b, text)
	}
	b = appendNumber(appendNumber(b, m.session/time.Millisecond), m.rebalance/time.Millisecond)
	b = appendNumber(b, subscription)
	b = appendNumber(appendNumber(b, int64(m.epoch)+epochOffset), m.previous)
	b = appendNumber(b, m.progress)
	if m.protocols == nil {
		return appendNumber(b, 0)
	}
	b = appendNumber(b, len(m.protocols.list))
	for _, p := range m.protocols.list {
		b = appendString(appendString(b, p.Name), p.Metadata)
	}
	return b
}

func (t *topic) appendTo(b []byte) []byte {
	b = appendString(appendString(b, t.name), t.id[:])
	b = appendNumber(appendNumber(b, t.count), len(t.slots))
	for _, sl := range t.slots {
		b = appendMember(appendMember(b, sl.target), sl.holder)
		if sl.holder != nil {
			n := 2 * int64(sl.epoch)
			if sl.revoking {
				n++
			}
			b = appendNumber(b, n)
		}
	}
	return b
}

func appendMember(b []byte, m *member) []byte {
	if m == nil {
		return appendNumber(b, 0)
	}
	return appendNumber(b, m.index+1)
}

// appendNumber appends a number that is not negative.
func appendNumber[N ~int | ~int32 | ~int64 | ~uint8](b []byte, n N) []byte {
	return binary.AppendUvarint(b, uint64(n))
}

func appendString[S string | []byte](b []byte, s S) []byte {
	return append(appendNumber(b, len(s)), s...)
}

func appendStrings(b []byte, list []string) []byte {
	b = appendNumber(b, len(list))
	for _, s := range list {
		b = appendString(b, s)
	}
	return b
}
