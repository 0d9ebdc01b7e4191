package iggy

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

func TestFixtureOfRelayContactHeader(t *testing.T) {
	holder := uuid.MustParse("30313233-3435-3637-3839-616263646566")
	require.Equal(t, "\x01"+"0123456789abcdef", string(contactHeader(holder)))
}
