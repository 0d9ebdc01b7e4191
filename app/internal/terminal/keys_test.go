package terminal

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEndOfInput(t *testing.T) {
	require.Equal(t, "Ctrl-D", EndOfInput("darwin"))
	require.Contains(t, EndOfInput("windows"), "Ctrl-Z")
}
