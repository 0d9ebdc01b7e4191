package backoff_test

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestAttempts(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		policy   backoff.Policy
		deadline time.Duration
		want     []time.Duration
	}{
		"doubles up to the maximum": {backoff.Policy{First: s, Max: 3 * s}, 10 * s, []time.Duration{0, s, 3 * s, 6 * s, 9 * s}},
		"constant":                  {backoff.Policy{First: 2 * s}, 5 * s, []time.Duration{0, 2 * s, 4 * s}},
		"maximum below the first":   {backoff.Policy{First: 9 * s, Max: 2 * s}, 5 * s, []time.Duration{0, 2 * s, 4 * s}},
		"context has ended":         {backoff.Policy{}, 0, []time.Duration{0}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
				defer cancel()
				began := time.Now()
				var got []time.Duration
				for range c.policy.Attempts(ctx) {
					got = append(got, time.Since(began))
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("attempts at %v, want %v", got, c.want)
				}
			})
		})
	}
}

func TestDelayDoesNotOverflow(t *testing.T) {
	if got := (backoff.Policy{First: 1, Max: time.Hour}).Delay(math.MaxInt); got != time.Hour {
		t.Errorf("got %v", got)
	}
}

func TestRetryReturnsTheLastError(t *testing.T) {
	for _, last := range []error{nil, io.ErrClosedPipe} {
		results := []error{io.EOF, io.EOF, last, io.EOF}
		err := backoff.Policy{}.Retry(t.Context(), func(err error) bool { return errors.Is(err, io.EOF) }, func() (err error) {
			err, results = results[0], results[1:]
			return err
		})
		if !errors.Is(err, last) || len(results) != 1 {
			t.Errorf("got %v with %d results left, want %v with 1", err, len(results), last)
		}
	}
}
