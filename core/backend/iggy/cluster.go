package iggy

import (
	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

var _ backend.Replication = (*Store)(nil)

// StorageNodes implements backend.Replication. It works on a standby too, and returns nil unless Iggy is a cluster.
func (s *Store) StorageNodes() backend.StorageNodes {
	if cluster := s.cluster.Load(); cluster != nil {
		return (*cluster).Status()
	}
	return nil
}

// ReplicationFactor implements backend.Replication.
func (s *Store) ReplicationFactor(topic uuid.UUID) (factor int16, perTopic bool) {
	if s.serving() != nil {
		return 0, false
	}
	return s.catalog.ReplicationFactor(topic)
}
