package telemetry

import (
	"strings"
	"time"
)

// Config is the section "telemetry".
type Config struct {
	// Metrics lists the metrics that clients are asked to push, as comma-separated
	// name prefixes such as "org.apache.kafka.consumer." (default "": clients push no
	// metrics; "*": all metrics).
	Metrics string `config:"metrics"`
	// PushInterval is the interval at which clients push metrics (default 5m; minimum
	// 100ms).
	PushInterval time.Duration `config:"push_interval"`
	// MaxBytes is the maximum size of one push as sent, before decompression (default
	// 1MiB). The decompressed size may be up to eight times this limit.
	MaxBytes int32 `config:"max_bytes"`
	// MaxClients is the maximum number of clients tracked (default 1000). At the
	// limit, a new client evicts the least recently seen client and its series.
	MaxClients int `config:"max_clients"`
	// MaxClientSeries is the maximum number of series per client (default 200).
	MaxClientSeries int `config:"max_client_series"`
	// MaxSeries is the maximum number of series across all clients (default 10000).
	MaxSeries int `config:"max_series"`
}

// DefaultConfig returns the configuration that asks for no metrics.
func DefaultConfig() Config {
	return Config{PushInterval: 5 * time.Minute, MaxBytes: 1 << 20, MaxClients: 1000, MaxClientSeries: 200, MaxSeries: 10_000}
}

func (c Config) prefixes() []string { return prefixesOf(c.Metrics) }

// prefixesOf parses a value of Config.Metrics into name prefixes. The result is empty for no metrics, and a single ""
// for all.
func prefixesOf(metrics string) []string {
	var found []string
	for name := range strings.SplitSeq(metrics, ",") {
		switch name = strings.TrimSpace(name); name {
		case "":
		case "*":
			return []string{""}
		default:
			found = append(found, name)
		}
	}
	return found
}
