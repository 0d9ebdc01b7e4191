package v08

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

func TestSettleTimeout(t *testing.T) {
	d, err := New(driver.DefaultConfig(), driver.Options{})
	require.NoError(t, err)
	require.Equal(t, 2*d.cfg.RequestTimeout, d.settler.Timeout)
}
