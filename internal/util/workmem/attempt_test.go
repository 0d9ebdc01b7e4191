package workmem

import (
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAttemptsGrowWithinTheirMemory(t *testing.T) {
	for name, c := range map[string]struct {
		first, needed int64
		failure       error // of an attempt below the needed size
		sizes         []int64
		held          int64
		err           error
	}{
		"the second fits":     {first: 10, needed: 11, failure: io.ErrShortBuffer, sizes: []int64{10, 40}, held: 85},
		"none fits":           {first: 10, needed: 101, failure: io.ErrShortBuffer, sizes: []int64{10, 40, 100}, err: io.ErrShortBuffer},
		"another error":       {first: 10, needed: 11, failure: io.EOF, sizes: []int64{10}, err: io.EOF},
		"the first is capped": {first: 500, sizes: []int64{100}, held: 205},
	} {
		t.Run(name, func(t *testing.T) {
			p := New[string](Options{Size: 1000})
			attempts := Attempts{
				First: c.first, Last: 100, Factor: 4, Fixed: 5, Copies: 2,
				TooSmall: func(err error) bool { return errors.Is(err, io.ErrShortBuffer) },
			}
			var sizes []int64
			claim, err := p.Attempt(t.Context(), "t", attempts, func(size int64) error {
				require.Equal(t, 5+2*size, p.used)
				sizes = append(sizes, size)
				if size < c.needed {
					return c.failure
				}
				return nil
			})
			require.Equal(t, c.err, err)
			require.Equal(t, c.sizes, sizes)
			require.Equal(t, c.held, p.used)
			claim.Release()
			require.Zero(t, p.used)
		})
	}
}
