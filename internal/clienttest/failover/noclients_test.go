//go:build stress && !clients

package failover

// addOtherClients leaves librdkafka and Java out of the stress tests.
func (s *scene) addOtherClients() {}
