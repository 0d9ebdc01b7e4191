package embedded

import "github.com/iggykafka/gateway/internal/common/mirror"

// A replica stores its state in a topic before it trims or promotes a mirror. That topic therefore
// counts as metadata, or a replica with a full disk could do neither.

// fullStateSegment is the size of the state topic's segments while the disk is full. The replica trims
// that topic, which frees only whole segments.
const fullStateSegment = 1 << 20

var _ mirror.StateKeeper = (*Store)(nil)

// KeepSpaceFor implements mirror.StateKeeper.
func (s *Store) KeepSpaceFor(stateTopic string) { s.dir.space.stateTopic.Store(&stateTopic) }

// holdsState reports whether a topic is the state topic of a replica.
func (s *space) holdsState(topic string) bool {
	named := s.stateTopic.Load()
	return topic == mirror.DefaultStateTopic || named != nil && topic == *named
}

// takeFor is take, but lets the state topic use the reserve for metadata.
func (s *space) takeFor(topic string, size int64) error {
	err := s.take(size)
	if err != nil && s.holdsState(topic) {
		if free, _ := s.free(); free-size-diskBlock >= deletionReserve {
			return nil
		}
	}
	return err
}

// segmentBytes returns the size at which a topic's segment ends, given its segment.bytes.
func (s *space) segmentBytes(topic string, configured int64) int64 {
	if s.full.Load() && s.holdsState(topic) {
		return min(configured, fullStateSegment)
	}
	return configured
}
