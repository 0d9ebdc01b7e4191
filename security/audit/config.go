package audit

import (
	"errors"
	"fmt"
)

// Config is the section "audit".
type Config struct {
	// Enabled logs administrative changes, failed authentications, denied operations and
	// rejected connections under the logger name "audit" (default true). Metrics count the
	// failures either way.
	Enabled bool `config:"enabled"`
	// RatePerSource is the maximum number of audit lines per minute for each event
	// type from one IP address (default 10; 0: unlimited).
	RatePerSource int `config:"rate_per_source,zero"`
	// Rate is the maximum number of audit lines per minute for each event type
	// (default 120; 0: unlimited). The next line that is logged reports how many were
	// suppressed.
	Rate int `config:"rate,zero"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{Enabled: true, RatePerSource: 10, Rate: 120} }

// Validate reports every invalid value, one per line.
func (c Config) Validate() error {
	var errs []error
	if c.RatePerSource < 0 {
		errs = append(errs, fmt.Errorf("audit.rate_per_source: %d is below 0", c.RatePerSource))
	}
	if c.Rate < 0 {
		errs = append(errs, fmt.Errorf("audit.rate: %d is below 0", c.Rate))
	}
	return errors.Join(errs...)
}
