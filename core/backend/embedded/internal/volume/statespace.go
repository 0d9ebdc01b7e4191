package volume

import (
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// A replica stores its state in a topic before it trims or promotes a mirror. That topic therefore
// counts as metadata, or a replica with a full disk could do neither.

// fullStateSegment is the size of the state topic's segments while the disk is full. The replica trims
// that topic, which frees only whole segments.
const fullStateSegment = 1 << 20

// KeepFor names the state topic of a gateway with replica.source.
func (s *Space) KeepFor(stateTopic string) { s.stateTopic.Store(&stateTopic) }

// NoteTopic is called with each topic's configs, and remembers whether the store has had a mirror. If a separate
// process keeps a replica here, KeepFor is not called, and mirrors are the only sign of that replica. The flag stays
// set, because the process still writes its state after it has promoted the last mirror.
func (s *Space) NoteTopic(overrides map[string]string) {
	if overrides[topicconfig.MirrorSource] != "" {
		s.hadMirror.Store(true)
	}
}

// HoldsState reports whether a topic is the state topic of a replica.
func (s *Space) HoldsState(topic string) bool {
	named := s.stateTopic.Load()
	return topic == mirror.DefaultStateTopic && s.hadMirror.Load() || named != nil && topic == *named
}

// TakeFor is Take, but lets the state topic use the reserve for metadata.
func (s *Space) TakeFor(topic string, size int64) error {
	err := s.Take(size)
	if err != nil && s.HoldsState(topic) {
		if free, _ := s.free(); free-size-DiskBlock >= deletionReserve {
			return nil
		}
	}
	return err
}

// SegmentBytes returns the size at which a topic's segment ends, given its segment.bytes.
func (s *Space) SegmentBytes(topic string, configured int64) int64 {
	if limit := s.segmentLimit.Load(); limit > 0 {
		configured = min(configured, limit)
	}
	if s.full.Load() && s.HoldsState(topic) {
		return min(configured, fullStateSegment)
	}
	return configured
}
