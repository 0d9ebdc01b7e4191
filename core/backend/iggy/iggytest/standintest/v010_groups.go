package standintest

import "slices"

// consumerGroup has no members in the fake. It only names the offsets of an external group.
type consumerGroup struct {
	name      string
	createdOp uint64
}

func (t *topic) groupNamed(name string) int {
	return slices.IndexFunc(t.groups, func(g consumerGroup) bool { return g.name == name })
}

func (s *Server) createGroup(_ *conn, body *reader) (uint32, []byte) {
	streamID, topicID, name := body.identifier(), body.identifier(), body.name()
	_, t, status := s.find(streamID, topicID)
	switch {
	case body.failed != 0:
		return body.failed, nil
	case status != 0:
		return status, nil
	case t.groupNamed(name) >= 0:
		return errGroupExists, nil
	}
	var w writer
	w.u32(uint32(len(t.groups)))
	w.u32(uint32(len(t.partitions)))
	w.u32(0) // members
	w.string8(name)
	t.groups = append(t.groups, consumerGroup{name, s.log.end()})
	return 0, w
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
	if id < 0 || id >= len(t.groups) || t.groups[id].createdOp > c.applied {
		return missing
	}
	who.id = identifier{numeric: true, number: uint32(id)}
	return 0
}
