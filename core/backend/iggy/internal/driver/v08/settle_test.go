package v08

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

func TestSettleTimeout(t *testing.T) {
	d, err := New(driver.Config{RequestTimeout: time.Second}, driver.Options{})
	require.NoError(t, err)
	require.Equal(t, 2*d.cfg.RequestTimeout, d.settler.Timeout)
}
