package coordinators

import (
	"context"
	"errors"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// slowWriteTimeout is how long a slow store can delay the loading of groups with one write.
const slowWriteTimeout = 30 * time.Second

// awaitWrite repeats an idempotent write of the start for as long as the store is too slow for it. The Iggy backend
// rejects all changes while a write that has timed out is in flight, so the gateway must not be ready before its end.
// Any other error, such as that of a full disk, ends the wait at once.
func awaitWrite(ctx context.Context, write func() error) error {
	deadline := time.Now().Add(slowWriteTimeout)
	return backoff.Policy{First: 20 * time.Millisecond, Max: 200 * time.Millisecond}.Retry(ctx, func(err error) bool {
		slow := errors.Is(err, backend.ErrOutcomeUnknown) || errors.Is(err, backend.ErrUnavailable)
		return slow && time.Now().Before(deadline)
	}, write)
}
