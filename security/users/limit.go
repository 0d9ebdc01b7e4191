package users

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/security"
)

// checkLimit rejects changes that would raise the number of stored credentials above s.maxCredentials
// (sasl.max_credentials). If the limit is already exceeded, changes that do not raise the number
// are still accepted. The caller holds the lock of s.reloader, which serializes changes, and passes
// at most one change for each credential.
func (s *Store) checkLimit(changes []security.ScramChange) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	before := len(s.stored)
	after := before
	for _, change := range changes {
		_, known := s.stored[id{change.User, change.Mechanism}]
		switch {
		case known && change.Credential == nil:
			after--
		case !known && change.Credential != nil:
			after++
		}
	}
	if s.maxCredentials == 0 || after <= max(s.maxCredentials, before) {
		return nil
	}
	return security.Refuse(kerr.PolicyViolation, "The request would raise the number of credentials to %d; sasl.max_credentials is %d.", after, s.maxCredentials)
}
