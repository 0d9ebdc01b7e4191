package iggy

import "github.com/iggykafka/gateway/core/backend"

var _ backend.Replication = (*Store)(nil)

// StorageNodes implements backend.Replication. A standby knows the nodes too.
func (s *Store) StorageNodes() backend.StorageNodes {
	if cluster := s.cluster.Load(); cluster != nil {
		return (*cluster).Status()
	}
	return nil
}
