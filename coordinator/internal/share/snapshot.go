package share

import (
	"cmp"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
)

// Snapshot returns the state to save. After a header with the group's type and epochs (see
// [machine.TypedSnapshot]), it has:
//
//	topics       list, by name, of: name, ID (a string of 16 bytes), number of partitions
//	members      list, by member ID, of:
//	  member ID, rack, client ID, client host
//	  session timeout      ms
//	  subscribed topics    list of names
//	  epoch + 2, previous epoch, progress (always 0)
//	  assignment, target   each a list, by name, of: name, ID, list of partitions
//
// Adding 2 keeps a member's epoch from being negative. The target is what the assignor has chosen for
// the member. Progress is the member's stage in moving to its target ([machine.Progress]). It is
// always Settled (0), because a share member never has to wait for a revocation.
func (g *Group) Snapshot() []byte {
	b := codec.AppendNumber(g.AppendHeader(make([]byte, 0, 64+g.Bytes/4)), len(g.topics)) // the capacity is an estimate
	for _, t := range g.topics {
		b = codec.AppendNumber(appendTopic(b, t.Name, t.ID), t.Partitions)
	}
	b = codec.AppendNumber(b, len(g.Members))
	for _, m := range g.Members {
		for _, text := range [...]string{m.ID, m.Rack, m.ClientID, m.ClientHost} {
			b = codec.AppendString(b, text)
		}
		b = codec.AppendStrings(codec.AppendNumber(b, m.SessionTimeout/time.Millisecond), m.topics)
		b = m.target.appendTo(m.assigned.appendTo(m.AppendProgress(b)))
	}
	return b
}

func appendTopic(b []byte, name string, id uuid.UUID) []byte {
	return codec.AppendString(codec.AppendString(b, name), id[:])
}

func (a assignment) appendTo(b []byte) []byte {
	b = codec.AppendNumber(b, len(a))
	for _, t := range a {
		b = codec.AppendNumber(appendTopic(b, t.Name, t.ID), len(t.Partitions))
		for _, index := range t.Partitions {
			b = codec.AppendNumber(b, index)
		}
	}
	return b
}

// maxPartitions is the most partitions that a group can assign within its size limit.
// partitionBytes is the estimated memory of one assigned partition.
const maxPartitions = coordinator.MaxSavedState / partitionBytes

// Restore decodes a share group. r is positioned after the name of the group type in the snapshot.
// r.Require records an error if its condition is false, and the caller must check r.Err.
func Restore(id string, env machine.Env, r *codec.Reader, now time.Time) *Group {
	g := New(id, env)
	g.ReadEpochs(r)
	var topics []coordinator.Topic
	r.Each(func() {
		t := coordinator.Topic{Name: r.Text(), ID: r.TopicID(), Partitions: r.Int32()}
		r.Require(len(topics) == 0 || topics[len(topics)-1].Name < t.Name, "topics are out of order")
		r.Require(t.Partitions <= maxPartitions, "a topic has too many partitions")
		topics = append(topics, t)
	})
	g.setTopics(topics)
	r.Each(func() {
		m := &member{profile: profile{
			Identity: machine.Identity{ID: r.Text(), Rack: r.Text(), ClientID: r.Text(), ClientHost: r.Text(), SessionTimeout: r.Millis()},
			topics:   r.Strings(),
		}}
		m.ReadProgress(r)
		m.assigned, m.target = readAssignment(r), readAssignment(r)
		g.ResumeMember(r, m, now) // validates the member and restarts its session
		r.Require(m.Epoch > 0 && m.Progress == machine.Settled && ascending(m.topics), "a member's epoch or subscription is invalid")
		g.add(m)
	})
	g.FinishRestore(r)
	return g
}

func readAssignment(r *codec.Reader) (a assignment) {
	r.Each(func() {
		t := coordinator.TopicPartitions{Name: r.Text(), ID: r.TopicID(), Partitions: codec.List(r, r.Int32)}
		r.Require(ascending(t.Partitions) && (len(a) == 0 || a[len(a)-1].Name < t.Name), "an assignment is out of order")
		a = append(a, t)
	})
	return a
}

// ascending reports whether a list is sorted and has no duplicates.
func ascending[T cmp.Ordered](list []T) bool {
	for i := 1; i < len(list); i++ {
		if list[i-1] >= list[i] {
			return false
		}
	}
	return true
}
