package cli_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

func TestErrorsNameAWrongAdvertisedAddress(t *testing.T) {
	t.Parallel()
	closed := porttest.Address(t)
	addr := gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) {
		c.Server.Advertise, c.StartupTopics = closed, app.StartupTopics{"orders": {}}
	}))
	for _, line := range []string{"topics create other", "groups list", "produce orders", "consume orders -o :end"} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			_, err := executeWithInput(t, "a\n", append(strings.Fields(line), "-b", addr)...)
			require.ErrorContains(t, err, addr+" responds, but sends clients to "+closed)
			require.ErrorContains(t, err, "key advertise")
		})
	}
}
