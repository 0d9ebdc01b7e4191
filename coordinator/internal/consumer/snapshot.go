package consumer

import (
	"time"

	"github.com/iggykafka/gateway/coordinator/internal/codec"
)

// This file encodes a consumer group (KIP-848) as a snapshot: the bytes that are saved so that the
// group survives a restart. restore.go decodes them.

// snapshotVersion is the first byte of a consumer group's snapshot. Classic groups use version 1.
//
// A partition's "target" is the member that the assignor has chosen for it. Its "holder" is the member
// that has it now, and that must revoke it before it can move. Numbers are unsigned varints, which is
// why values that can be negative or absent are shifted. Strings and lists start with their length.
//
//	version           1 byte
//	group epoch
//	assignment epoch  the group epoch for which the targets were computed
//	empty since       Unix milliseconds; 0 while there are members
//	protocol          the protocol name in the last JoinGroup response to a classic member
//	subscriptions     list of: topic names, regular expression, topic names that it matched
//	members           list, sorted by member ID, of:
//	  member ID, instance ID, rack, client ID, client host, assignor
//	  session timeout, rebalance timeout   in milliseconds
//	  subscription       index into the subscriptions above
//	  member epoch + 2   the lowest epoch is -2, for a static member that has left
//	  previous epoch
//	  progress           0: has its target; 1: must revoke partitions; 2: waits for partitions
//	  classic protocols  list of: name, metadata; empty unless the member uses JoinGroup
//	topics            list, sorted by name and ID, of:
//	  name, ID (a string of 16 bytes), number of partitions that exist
//	  partitions         list of:
//	    target, holder     each an index into the members, plus 1; 0 for none
//	    only if there is a holder: its member epoch when it got the partition, shifted left
//	    by one bit; the low bit is set if the partition is being revoked
//
// Deadlines are not saved. The timeouts start again when the group is restored.
const snapshotVersion = 2

// Snapshot encodes the group in the format described at snapshotVersion.
func (s *state) Snapshot() []byte {
	b := append(make([]byte, 0, 64+s.Bytes/8), snapshotVersion) // the capacity is a rough estimate
	b = s.AppendEpochs(b)
	b = codec.AppendString(b, s.protocol)

	b = codec.AppendNumber(b, len(s.subscriptions))
	// Members share equal subscriptions, so each is written once. subscription.key is the encoded form.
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
	s.indexMembers() // sets each member's index, by which the topics refer to it
	b = codec.AppendNumber(b, len(s.topics))
	for _, t := range s.topics {
		b = t.appendTo(b)
	}
	return b
}

// appendTo encodes a member, given the index of its subscription in the snapshot.
func (m *member) appendTo(b []byte, subscription int) []byte {
	for _, text := range [...]string{m.ID, m.Instance, m.Rack, m.ClientID, m.ClientHost, m.assignor} {
		b = codec.AppendString(b, text)
	}
	b = codec.AppendNumber(codec.AppendNumber(b, m.SessionTimeout/time.Millisecond), m.RebalanceTimeout/time.Millisecond)
	b = codec.AppendNumber(b, subscription)
	b = m.AppendProgress(b)
	if m.protocols == nil {
		return codec.AppendNumber(b, 0) // an empty list
	}
	return codec.AppendProtocols(b, m.protocols.list)
}

// appendTo encodes a topic with the state of each partition.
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

// appendMember encodes a reference to a member, which may be nil.
func appendMember(b []byte, m *member) []byte {
	if m == nil {
		return codec.AppendNumber(b, 0)
	}
	return codec.AppendNumber(b, m.index+1)
}
