package problem

import (
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/backend"
)

// Stranded returns why the backend cannot be expected to work again without an operator, and otherwise
// nil. The server lets go of its clients meanwhile. It does no I/O.
type Stranded func() error

// StrandedBy looks for such a cause in a health check that does no I/O.
func StrandedBy(health backend.Health) Stranded {
	return func() error {
		err := health.Healthy(context.Background())
		if errors.As(err, new(interface{ NeedsMount() })) || errors.As(err, new(interface{ NeedsRestart() })) {
			return err
		}
		return nil
	}
}
