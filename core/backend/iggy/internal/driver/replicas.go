package driver

// ElectionTimeouts is the time, in request timeouts, within which a cluster is assumed to replace a lost primary. The
// default is 20 s, and a default cluster needs up to 16 s.
const ElectionTimeouts = 4

// DistrustsRestarts reports whether a cluster ignores what a restarted node has stored of the topic. Iggy trusts that
// only if both messages and consumer offsets are synced. Otherwise an election waits for the other nodes, so the topic
// stops if one node restarts while another is down.
func (t TopicInfo) DistrustsRestarts() bool {
	return t.UnsyncedOffsets || t.Durability == DurabilityBuffered
}

// HasFewerReplicas reports whether the topic is known to be stored on fewer than the given number of nodes.
func (t TopicInfo) HasFewerReplicas(than int) bool { return t.Replicas > 0 && int(t.Replicas) < than }
