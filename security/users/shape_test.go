package users

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/security"
)

func TestTypicalShapeDoesNotDependOnOrder(t *testing.T) {
	text, binary := security.ScramShape{Iterations: 4096, SaltLength: 25, SaltIsText: true}, security.ScramShape{Iterations: 4096, SaltLength: 25}
	one, other := map[security.ScramShape]int{text: 1}, map[security.ScramShape]int{binary: 1}
	require.Equal(t, text, typical(one, other))
	require.Equal(t, text, typical(other, one))
}
