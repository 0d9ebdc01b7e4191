package streams

import (
	"math"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
	"github.com/iggykafka/gateway/coordinator/internal/streams/sticky"
	"github.com/iggykafka/gateway/coordinator/internal/streams/topology"
)

// This file rebuilds a streams group from its saved snapshot. Each call of a reader method consumes
// the next value of the snapshot, so the order of the calls matters. The reader remembers its first
// error, and Require sets that error if a condition is false.

// Restore decodes a streams group; [Group.Snapshot] describes the format. The reader source is
// positioned after the name of the group type in the snapshot. The caller must check source.Err.
func Restore(id string, env machine.Env, source *codec.Reader, now time.Time) *Group {
	g, r := New(id, env), reader{source}
	g.ReadEpochs(source)
	t, err := topology.New(r.topology())
	if r.Require(err == nil, "the topology is invalid"); r.Err() != nil {
		return g
	}
	// Each topic of the topology has a partition count, which is 0 if the topic did not exist. The
	// topic's ID follows only if it existed.
	topics := map[string]coordinator.Topic{}
	for _, name := range t.Topics() {
		if partitions := r.Int32(); partitions > 0 {
			topics[name] = coordinator.Topic{Name: name, ID: r.TopicID(), Partitions: partitions}
		}
	}
	// The plan holds the topology, the topics and the tasks that follow from them. The last two
	// arguments of newPlan are the number of standby replicas and the client tag keys. The argument
	// of r.Number is the highest valid value.
	g.plan = newPlan(t, topics, int(r.Number(math.MaxUint8)), r.Strings())
	// Next come the member that asked the application to shut down, if any, and the list of members.
	g.shutdownRequester = r.Text()
	r.Each(func() { g.restoreMember(r, now) })
	// Count the memory of the tasks. g.holders has an entry for each task that a member runs or has
	// yet to revoke, which can be more tasks than the current plan has.
	g.setPlanBytes(max(g.plan.bytes, int64(len(g.holders))*taskBytes))
	// The endpoint epoch, the version of the list of endpoints for interactive queries, is not saved.
	// Derive it from the clock, so that it almost certainly differs from the value that members have,
	// and they all get the list again.
	g.endpointEpoch = int32(now.UnixMilli() & math.MaxInt32) // #nosec G115 -- masked
	g.FinishRestore(source)
	return g
}

// restoreMember reads one member with its tasks, and adds it to the group.
func (g *Group) restoreMember(r reader, now time.Time) {
	m := &member{held: map[task]holding{}}
	m.Identity = machine.Identity{ID: r.Text(), Instance: r.Text(), Rack: r.Text(), ClientID: r.Text(), ClientHost: r.Text()}
	m.process = r.Text()
	m.endpoint = coordinator.Endpoint{Host: r.Text(), Port: uint16(r.Number(math.MaxUint16))} // #nosec G115 -- within the limit
	m.topologyEpoch, m.SessionTimeout, m.RebalanceTimeout = r.signed(), r.Millis(), r.Millis()
	m.tags = codec.List(r.Reader, r.pair)
	m.ReadProgress(r.Reader) // the member's epochs, and its stage in moving to its target
	subtopologies := len(g.plan.topology.Spec().Subtopologies)
	// The target is what the assignor has chosen for the member. It is followed by the tasks that the
	// member holds now. Each has the role (none, active or standby) in which it is assigned, the role
	// that the member is revoking, and the member epoch at which it became an active task.
	m.target = sticky.Assignment{Active: r.tasks(subtopologies), Standby: r.tasks(subtopologies)}
	for _, t := range r.tasks(subtopologies) {
		h := holding{assigned: r.role(), revoking: r.role(), epoch: r.Int32()}
		r.Require(h.assigned != h.revoking && (h.revoking == none || m.Progress == machine.Revoking), "a task has impossible roles")
		// The first call of blocked checks that no other member of the same process has the task, in
		// any role. The second checks that an active task is not also active on another member.
		r.Require(!g.blocked(m, t, standby) && !(h.has(active) && g.blocked(m, t, active)), "members share a task")
		g.setHolding(m, t, h)
	}
	g.ResumeMember(r.Reader, m, now) // validates the member and restarts its timeouts
	g.addToRoster(m)
}

// reader adds methods for the types in a streams snapshot to a codec.Reader.
type reader struct{ *codec.Reader }

// signed reads an int32. It is stored with signedOffset added, because the varints are unsigned.
func (r reader) signed() int32 { return int32(r.Number(math.MaxUint32) - signedOffset) } // #nosec G115 -- within the limit
func (r reader) role() role    { return role(r.Number(int64(standby))) }                 // #nosec G115 -- within the limit

func (r reader) pair() coordinator.KeyValue {
	return coordinator.KeyValue{Key: r.Text(), Value: r.Text()}
}

func (r reader) topology() coordinator.Topology {
	return coordinator.Topology{Epoch: r.signed(), Subtopologies: codec.List(r.Reader, func() coordinator.Subtopology {
		return coordinator.Subtopology{
			ID: r.Text(), Sources: r.Strings(), RepartitionSinks: r.Strings(),
			RepartitionSources: codec.List(r.Reader, r.internalTopic), Changelogs: codec.List(r.Reader, r.internalTopic),
			Copartitioned: codec.List(r.Reader, r.Strings),
		}
	})}
}

func (r reader) internalTopic() coordinator.InternalTopic {
	return coordinator.InternalTopic{
		Name: r.Text(), Partitions: r.Int32(),
		ReplicationFactor: int16(r.signed()), // #nosec G115 -- written from an int16
		Configs:           codec.List(r.Reader, r.pair),
	}
}

// tasks reads a sorted list of tasks, given the number of subtopologies.
func (r reader) tasks(subtopologies int) []task {
	previous := task{Subtopology: -1}
	return codec.List(r.Reader, func() task {
		t := task{Subtopology: int(r.Number(int64(subtopologies) - 1)), Partition: r.Int32()}
		r.Require(sticky.Compare(previous, t) < 0, "tasks are out of order")
		previous = t
		return t
	})
}
