//go:build stress && !clients

package failover

import "testing"

// python leaves librdkafka out of the stress tests.
func python(*testing.T) string { return "" }
