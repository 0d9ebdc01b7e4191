package app

import (
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// strandedStore lets the server withdraw once the embedded store has lost its volume or directory. It
// returns nil for any other backend.
func strandedStore(b backend.Backend) problem.Stranded {
	if store, ok := backend.As[*embedded.Store](b); ok {
		return problem.StrandedBy(store)
	}
	return nil
}
