package consumer

import (
	"time"

	"github.com/iggykafka/gateway/coordinator/internal/codec"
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
// Deadlines are not saved. The timeouts start again when the group is restored.
const snapshotVersion = 2

// Snapshot encodes the group in the format described at snapshotVersion.
func (s *state) Snapshot() []byte {
	b := append(make([]byte, 0, 64+s.Bytes/8), snapshotVersion)
	b = s.AppendEpochs(b)
	b = codec.AppendString(b, s.protocol)

	b = codec.AppendNumber(b, len(s.subscriptions))
	indexes := make(map[*subscription]int, len(s.subscriptions))
	for _, m := range s.Members {
		if _, ok := indexes[m.subscription]; !ok {
			indexes[m.subscription] = len(indexes)
			b = append(b, m.subscription.key...)
		}
	}
	b = codec.AppendNumber(b, len(s.Members))
	for _, m := range s.Members {
		b = m.appendTo(b, indexes[m.subscription])
	}
	s.number()
	b = codec.AppendNumber(b, len(s.topics))
	for _, t := range s.topics {
		b = t.appendTo(b)
	}
	return b
}

func (m *member) appendTo(b []byte, subscription int) []byte {
	for _, text := range [...]string{m.ID, m.Instance, m.Rack, m.ClientID, m.ClientHost, m.assignor} {
		b = codec.AppendString(b, text)
	}
	b = codec.AppendNumber(codec.AppendNumber(b, m.Session/time.Millisecond), m.Rebalance/time.Millisecond)
	b = codec.AppendNumber(b, subscription)
	b = m.AppendProgress(b)
	if m.protocols == nil {
		return codec.AppendNumber(b, 0)
	}
	return codec.AppendProtocols(b, m.protocols.list)
}

func (t *topic) appendTo(b []byte) []byte {
	b = codec.AppendString(codec.AppendString(b, t.name), t.id[:])
	b = codec.AppendNumber(codec.AppendNumber(b, t.count), len(t.slots))
	for _, sl := range t.slots {
		b = appendMember(appendMember(b, sl.target), sl.holder)
		if sl.holder != nil {
			n := 2 * int64(sl.epoch)
			if sl.revoking {
				n++
			}
			b = codec.AppendNumber(b, n)
		}
	}
	return b
}

func appendMember(b []byte, m *member) []byte {
	if m == nil {
		return codec.AppendNumber(b, 0)
	}
	return codec.AppendNumber(b, m.index+1)
}
