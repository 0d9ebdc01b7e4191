package processtest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEnvironDropsTheDevelopersOwnSettings(t *testing.T) {
	dropped := []string{"KAFKA_GATEWAY_CONFIG", "KAFKA_GATEWAY_BOOTSTRAP", "KAFKA_GATEWAY_TO_PROFILE", "KAFKA_GATEWAY_STORAGE__DIR"}
	for _, name := range dropped {
		t.Setenv(name, "mine")
	}
	t.Setenv("KAFKA_GATEWAY_TEST_CACHE", "kept")

	environ := Environ(t)
	for _, name := range dropped {
		require.NotContains(t, environ, name+"=mine")
	}
	require.Contains(t, environ, "KAFKA_GATEWAY_TEST_CACHE=kept")
}
