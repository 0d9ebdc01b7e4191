package partition

import "time"

// This file holds back the partitions in which an application stores its checkpoints: records that say how far it has
// come.
//
// A checkpoint must not reach the target before the records that it refers to. Say that a connector writes row 7 to its
// topic, and then "row 7 is done" to its offset topic. The second is copied first, and then the source is lost. On the
// target, the connector would continue with row 8, and row 7 would never be sent again.
//
// So the host copies checkpoints only below a limit. A review raises that limit once the other mirrors have all the
// records that the source held when those checkpoints were read.

// Content says what kind of records a partition holds.
type Content int8

// The kinds of content.
const (
	OrdinaryRecords Content = iota // are never held back
	Checkpoints                    // wait until a review releases them
	Undecided                      // Kafka Connect's offset topic can have any name, so the first record decides
)

// checkpointHold says whether a partition must be held back, and how far it is released.
type checkpointHold struct {
	content       Content
	releasedBelow int64
}

// NeedsSample reports whether the host must look at the next record, and send Sampled, before it copies any. Kafka
// Connect's offset topic is always compacted, so other topics need no sample.
func (m *Machine) NeedsSample() bool { return m.checkpoints.content == Undecided && m.cleanup.Compacts }

// Sampled says whether the record that the host has looked at is a checkpoint of Kafka Connect. That decides the
// content of the whole partition.
type Sampled struct{ IsCheckpoint bool }

func (e Sampled) apply(m *Machine, _ time.Time) Actions {
	if e.IsCheckpoint {
		m.checkpoints.content = Checkpoints
	} else {
		m.checkpoints.content = OrdinaryRecords
	}
	return Actions{}
}

// Released lets the host copy the checkpoints below an offset.
type Released struct{ Below int64 }

func (e Released) apply(m *Machine, _ time.Time) Actions {
	m.checkpoints.releasedBelow = e.Below
	return Actions{}
}

// CheckpointLimit returns the first offset that the host must not copy yet. The limit applies only if the partition has
// checkpoints.
func (m *Machine) CheckpointLimit() (limit int64, hasCheckpoints bool) {
	return m.checkpoints.releasedBelow, m.checkpoints.content == Checkpoints
}

// isHeldBack reports whether the source has records to copy, but none of them is released.
func (m *Machine) isHeldBack() bool {
	limit, hasCheckpoints := m.CheckpointLimit()
	sourceHasMore := m.position() < m.highestLastStable
	return hasCheckpoints && sourceHasMore && m.position() >= limit
}
