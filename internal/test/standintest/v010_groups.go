package standintest

import (
	"fmt"
	"slices"
)

// consumerGroup has no members in the fake. It only names the offsets of an external group.
type consumerGroup struct {
	name      string
	createdOp uint64 // the position of its creation in the metadata log
}

// knowsGroup reports whether the connection's node has applied the creation of a group.
func (c *conn) knowsGroup(g consumerGroup) bool { return g.createdOp <= c.applied }

// groupNamed returns the ID of a group, or -1.
func (t *topic) groupNamed(name string) int {
	return slices.IndexFunc(t.groups, func(g consumerGroup) bool { return g.name == name })
}

func (cat *catalog) createGroup(_ *conn, body *reader) (uint32, []byte) {
	streamID, topicID, name := body.identifier(), body.identifier(), body.name()
	_, t, status := cat.disk.find(streamID, topicID)
	switch {
	case body.failed != 0:
		return body.failed, nil
	case status != 0:
		return status, nil
	case t.groupNamed(name) >= 0:
		return errGroupExists, nil
	}
	t.groups = append(t.groups, consumerGroup{name, cat.cluster.log.end()})
	var w writer
	t.describeGroup(&w, len(t.groups)-1)
	return 0, w
}

// getGroups lists the groups whose creation the connection's node has applied. A missing topic has none.
func (cat *catalog) getGroups(c *conn, body *reader) (uint32, []byte) {
	_, t, status := cat.disk.find(body.identifier(), body.identifier())
	if status != 0 || c.misses(t) {
		return 0, nil
	}
	var w writer
	for id, g := range t.groups {
		if c.knowsGroup(g) {
			t.describeGroup(&w, id)
		}
	}
	return 0, w
}

func (t *topic) describeGroup(w *writer, id int) {
	w.u32(uint32(id))
	w.u32(uint32(len(t.partitions)))
	w.u32(0) // members
	w.string8(t.groups[id].name)
}

// ExternalOffset is an offset of a group that Iggy does not coordinate.
type ExternalOffset struct {
	Stream, Topic, Group string
	Partition            uint32
	Offset               uint64
}

// StoreExternalOffset does what Apache's Kafka gateway does for a commit: it creates the consumer
// group if necessary, and stores the offset.
func (cat *catalog) StoreExternalOffset(o ExternalOffset) error {
	cat.mu.Lock()
	defer cat.mu.Unlock()
	_, t, status := cat.disk.find(identifier{name: o.Stream}, identifier{name: o.Topic})
	if status != 0 || t.partition(o.Partition) == nil {
		return fmt.Errorf("no partition %d in %s/%s", o.Partition, o.Stream, o.Topic)
	}
	if t.groupNamed(o.Group) < 0 {
		t.groups = append(t.groups, consumerGroup{o.Group, cat.cluster.log.end()})
	}
	id := identifier{numeric: true, number: uint32(t.groupNamed(o.Group))}
	t.partition(o.Partition).offsets[consumer{externalGroup, id}] = o.Offset
	return nil
}

// resolve replaces the identifier of an external group with its id. It returns a status if
// the connection's node does not know the group.
func (t *topic) resolve(c *conn, who *consumer) uint32 {
	if who.kind != externalGroup {
		return 0
	}
	id, missing := int(who.id.number), uint32(errGroupNotFound)
	if !who.id.numeric {
		id, missing = t.groupNamed(who.id.name), errGroupNameNotFound
	}
	if id < 0 || id >= len(t.groups) || !c.knowsGroup(t.groups[id]) {
		return missing
	}
	who.id = identifier{numeric: true, number: uint32(id)}
	return 0
}
