package iggy

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v08"
)

// protocolAuto is the default of iggy.protocol. An empty value means the same.
const protocolAuto = "auto"

// protocols are the values of iggy.protocol.
var protocols = []string{protocolAuto, string(driver.Protocol08)}

// dial returns the driver for the server. It is not started yet.
func dial(_ context.Context, cfg Config, opts Options) (driver.Driver, error) {
	d, err := v08.New(cfg.Config, driver.Options{Log: opts.Log, Metrics: opts.Metrics, PriorityStream: cfg.InternalStream})
	if err != nil {
		return nil, err
	}
	return d, nil
}
