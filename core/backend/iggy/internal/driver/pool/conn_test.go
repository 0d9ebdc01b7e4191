package pool

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A body arrives whole, and its length alone costs nothing.
func TestReadBody(t *testing.T) {
	t.Parallel()
	large := make([]byte, 3*firstAllocation+17)
	for i := range large {
		large[i] = byte(i * 7)
	}
	for _, size := range []int{0, 1, 100, firstAllocation, firstAllocation + 1, len(large)} {
		for _, head := range []int{0, min(size, 1), min(size, 1000)} {
			got, err := readBody(io.MultiReader(bytes.NewReader(large[:head]), bytes.NewReader(large[head:])), make([]byte, 100), int64(size))
			require.NoError(t, err)
			require.True(t, bytes.Equal(large[:size], got))
		}
	}
	_, err := readBody(strings.NewReader("abc"), nil, 1<<40)
	require.Error(t, err)
}
