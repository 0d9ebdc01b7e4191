package driver

// DistrustsRestarts reports whether a cluster ignores what a restarted node has stored of the topic. Iggy trusts that
// only if both messages and consumer offsets are synced. Otherwise an election waits for the other nodes, so the topic
// stops if one node restarts while another is down.
func (t TopicInfo) DistrustsRestarts() bool {
	return t.UnsyncedOffsets || t.Durability == DurabilityBuffered
}

// HasFewerReplicas reports whether the topic is known to be stored on fewer than the given number of nodes.
func (t TopicInfo) HasFewerReplicas(than int) bool { return t.Replicas > 0 && int(t.Replicas) < than }
