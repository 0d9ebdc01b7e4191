package tracing

import (
	"errors"
	"fmt"
	"net/url"
)

// Config is the section "tracing".
type Config struct {
	// Endpoint is the URL of an OpenTelemetry collector that accepts OTLP over HTTP,
	// such as http://127.0.0.1:4318 (default "": tracing is disabled). If the URL has
	// no path, /v1/traces is used.
	Endpoint string `config:"endpoint"`
	// SampleRatio is the fraction of requests that are traced, from 0 to 1 (default
	// 0.01: one in a hundred).
	SampleRatio float64 `config:"sample_ratio"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{SampleRatio: 0.01} }

// Validate joins all configuration errors, each prefixed with its key. It returns nil if there are none.
func (c Config) Validate() error {
	var errs []error
	if c.Endpoint != "" {
		u, err := url.Parse(c.Endpoint)
		const remedy = "write http://host:port or https://host:port"
		switch {
		case err != nil || u.Opaque != "": // do not quote the value, which may hold a password
			errs = append(errs, fmt.Errorf("tracing.endpoint: is not a URL; %s", remedy))
		case u.RawQuery != "": // the exporter cannot send it, and it may hold a token
			errs = append(errs, errors.New("tracing.endpoint: has a query, which cannot be sent; remove it, and give a token in OTEL_EXPORTER_OTLP_HEADERS"))
		case u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
			errs = append(errs, fmt.Errorf("tracing.endpoint: %q is not an HTTP URL; %s", u.Redacted(), remedy))
		}
	}
	if !(c.SampleRatio >= 0 && c.SampleRatio <= 1) { // negated, so that NaN is refused too
		errs = append(errs, fmt.Errorf("tracing.sample_ratio: %v is not between 0 and 1", c.SampleRatio))
	}
	return errors.Join(errs...)
}
