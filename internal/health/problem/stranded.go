package problem

import (
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/backend"
)

// Stranded returns an error if the backend cannot be expected to work again without an operator, because it needs a
// mount or a restart. Otherwise it returns nil. While the backend is stranded, the server lets go of its clients. It
// does no I/O.
type Stranded func() error

// StrandedBy returns a Stranded that examines the error of a health check. That check must do no I/O.
func StrandedBy(health backend.Health) Stranded {
	return func() error {
		err := health.Healthy(context.Background())
		if errors.As(err, new(interface{ NeedsMount() })) || errors.As(err, new(interface{ NeedsRestart() })) {
			return err
		}
		return nil
	}
}
