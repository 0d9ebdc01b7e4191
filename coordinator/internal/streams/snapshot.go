package streams

import (
	"maps"
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
	"github.com/iggykafka/gateway/coordinator/internal/streams/sticky"
)

// Snapshot returns the state to save. After a header with the group's type and epochs (see
// [machine.TypedSnapshot]), it has:
//
//	topology epoch   signed
//	subtopologies    list of:
//	  ID, source topics, repartition sink topics
//	  repartition source topics, changelog topics   lists of:
//	    name, partitions, replication factor (signed), configs (list of: key, value)
//	  copartition groups   list of lists of topic names
//	topics           for each required topic, in name order: partition count, and ID unless that is 0
//	standby replicas, tag keys
//	shutdown         the ID of the member that asked the application to shut down, or ""
//	members          list, sorted by member ID, of:
//	  member ID, instance ID, rack, client ID, client host, process ID, endpoint host
//	  endpoint port, topology epoch (signed), session timeout, rebalance timeout (ms)
//	  tags             list of: key, value
//	  epoch + 2, previous epoch, progress
//	  target active tasks, target standby tasks, held tasks
//	                   sorted lists of: subtopology index, partition
//	  for each held task: assigned role, role being revoked (0 none, 1 active, 2 standby), epoch
//
// 2³¹ is added to a signed number, and 2 to a member's epoch, so that neither is negative.
// A member's target tasks are those that the assignor has chosen for it, and its held tasks are
// those that it is assigned now or has yet to revoke. Its progress is its stage in moving from the
// held tasks to the target; see [machine.Progress].
func (g *Group) Snapshot() []byte {
	w := writer(g.AppendHeader(nil))
	p := g.plan
	w.topology(p.topology.Spec())
	for _, name := range p.topology.Topics() {
		topic := p.topics[name]
		if w.number(int64(topic.Partitions)); topic.Partitions > 0 {
			w.text(string(topic.ID[:]))
		}
	}
	w.number(int64(p.standbys))
	w.strings(p.tags)
	w.text(g.shutdownRequester)
	writeList(&w, g.Members, w.member)
	return w
}

// signedOffset is added to a signed number, because snapshots hold only unsigned varints.
const signedOffset = 1 << 31

// writer appends the values of a snapshot to a byte slice.
type writer []byte

func (w *writer) number(n int64)        { *w = codec.AppendNumber(*w, n) }
func (w *writer) signed(n int32)        { w.number(int64(n) + signedOffset) }
func (w *writer) text(s string)         { *w = codec.AppendString(*w, s) }
func (w *writer) strings(list []string) { *w = codec.AppendStrings(*w, list) }

func writeList[T any](w *writer, list []T, write func(T)) {
	w.number(int64(len(list)))
	for _, item := range list {
		write(item)
	}
}

func (w *writer) topology(t coordinator.Topology) {
	w.signed(t.Epoch)
	writeList(w, t.Subtopologies, func(s coordinator.Subtopology) {
		w.text(s.ID)
		w.strings(s.Sources)
		w.strings(s.RepartitionSinks)
		writeList(w, s.RepartitionSources, w.internalTopic)
		writeList(w, s.Changelogs, w.internalTopic)
		writeList(w, s.Copartitioned, w.strings)
	})
}

func (w *writer) internalTopic(t coordinator.InternalTopic) {
	w.text(t.Name)
	w.number(int64(t.Partitions))
	w.signed(int32(t.ReplicationFactor))
	writeList(w, t.Configs, w.pair)
}

func (w *writer) pair(p coordinator.KeyValue) {
	w.text(p.Key)
	w.text(p.Value)
}

func (w *writer) task(t task) {
	w.number(int64(t.Subtopology))
	w.number(int64(t.Partition))
}

func (w *writer) member(m *member) {
	for _, text := range [...]string{m.ID, m.Instance, m.Rack, m.ClientID, m.ClientHost, m.process, m.endpoint.Host} {
		w.text(text)
	}
	w.number(int64(m.endpoint.Port))
	w.signed(m.topologyEpoch)
	w.number(int64(m.SessionTimeout / time.Millisecond))
	w.number(int64(m.RebalanceTimeout / time.Millisecond))
	writeList(w, m.tags, w.pair)
	*w = m.AppendProgress(*w)
	held := slices.SortedFunc(maps.Keys(m.held), sticky.Compare)
	for _, tasks := range [...][]task{m.target.Active, m.target.Standby, held} {
		writeList(w, tasks, w.task)
	}
	for _, t := range held {
		h := m.held[t]
		w.number(int64(h.assigned))
		w.number(int64(h.revoking))
		w.number(int64(h.epoch))
	}
}
