package transport

import (
	"context"
	"fmt"
	"sync"
)

// First calls try for all seed addresses at once, so that a silent server delays nothing. It returns the first result
// that is a success or a final error (see IsFinal), and cancels the other calls. Otherwise it returns all errors, on
// one line.
func First[S, T any](ctx context.Context, seeds []S, try func(context.Context, S) (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result, len(seeds))
	for _, seed := range seeds {
		running.Go(func() {
			value, err := try(ctx, seed)
			results <- result{value, err}
		})
	}
	var failed result
	for range seeds {
		switch r := <-results; {
		case r.err == nil || IsFinal(r.err):
			return r.value, r.err
		case failed.err == nil:
			failed.err = r.err
		default:
			failed.err = fmt.Errorf("%w; %w", failed.err, r.err)
		}
	}
	return failed.value, failed.err
}
