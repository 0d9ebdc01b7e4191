package quotas

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/iggykafka/gateway/core/security"
)

// The built-in values of Config.Keeper, which selects the quota manager.
const (
	None   = "none"   // disables quotas
	Stored = "stored" // enforces the quotas stored in the backend
)

// Config is the section "quotas".
type Config struct {
	// Keeper selects the quota manager (default stored). "stored" enforces the quotas
	// managed with kafka-configs and falls back to the values in this section. "none"
	// disables all quotas.
	Keeper string `config:"keeper"`
	// ProducerByteRate is the produce limit, in bytes per second, for each client that
	// has no stored quota (default 0: unlimited). In this section, a client is a pair
	// of user and client ID.
	ProducerByteRate int64 `config:"producer_byte_rate,zero"`
	// ConsumerByteRate is the fetch limit, in bytes per second, for each client that
	// has no stored quota (default 0: unlimited).
	ConsumerByteRate int64 `config:"consumer_byte_rate,zero"`
	// RequestPercentage is the limit on request processing time, as a percentage of
	// one CPU, for each client that has no stored quota (default 0: unlimited).
	RequestPercentage float64 `config:"request_percentage"`
	// ControllerMutationRate is the limit on partitions created or deleted per second
	// for each client that has no stored quota (default 0: unlimited).
	ControllerMutationRate float64 `config:"controller_mutation_rate"`
	// ConnectionCreationRate is the limit on new connections per second for each IP
	// address that has no stored quota (default 0: unlimited).
	ConnectionCreationRate float64 `config:"connection_creation_rate"`
	// Windows is the number of windows over which a client's usage is measured, like
	// Kafka's quota.window.num (default 11).
	Windows int `config:"windows"`
	// WindowSize is the length of each window, like Kafka's quota.window.size.seconds
	// (default 1s).
	WindowSize time.Duration `config:"window_size"`
	// MaxAccounts is the maximum number of clients whose usage is tracked separately
	// (default 100000). Each takes about 0.5 KiB of memory. At the limit, a user's new
	// clients share their usage until other clients have been idle for all windows.
	MaxAccounts int `config:"max_accounts"`
	// MaxQuotas is the maximum number of entities that can have stored quotas: users,
	// client IDs, pairs of both, IP addresses and their defaults (default 10000; 0:
	// unlimited).
	MaxQuotas int `config:"max_quotas,zero"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{Keeper: Stored, Windows: 11, WindowSize: time.Second, MaxAccounts: 100_000, MaxQuotas: 10_000}
}

// Limits on the configurable values.
const (
	maxWindows    = 1000
	maxWindowSize = time.Hour
)

// Validate reports every invalid value with its key, one per line.
func (c Config) Validate() error {
	var errs []error
	invalid := func(key, format string, args ...any) {
		errs = append(errs, fmt.Errorf("quotas.%s: %s", key, fmt.Sprintf(format, args...)))
	}
	for _, rate := range []struct {
		key   string
		value float64
	}{
		{"producer_byte_rate", float64(c.ProducerByteRate)},
		{"consumer_byte_rate", float64(c.ConsumerByteRate)},
		{"request_percentage", c.RequestPercentage},
		{"controller_mutation_rate", c.ControllerMutationRate},
		{"connection_creation_rate", c.ConnectionCreationRate},
	} {
		if !(rate.value >= 0) || math.IsInf(rate.value, 1) { // written this way to reject NaN too
			invalid(rate.key, "%v is not a valid rate; set a positive number, or 0 for unlimited", rate.value)
		}
	}
	if c.Windows < 2 || c.Windows > maxWindows {
		invalid("windows", "%d is out of range; set 2 to %d", c.Windows, maxWindows)
	}
	if c.WindowSize < time.Millisecond || c.WindowSize > maxWindowSize {
		invalid("window_size", "%s is out of range; set 1ms to %s", c.WindowSize, maxWindowSize)
	}
	if c.MaxAccounts < 1 {
		invalid("max_accounts", "%d is out of range; set 1 or more", c.MaxAccounts)
	}
	if c.MaxQuotas < 0 {
		invalid("max_quotas", "%d is out of range; set a positive number, or 0 for unlimited", c.MaxQuotas)
	}
	return errors.Join(errs...)
}

// rateOf returns the configured rate for a quota kind, or 0 if it is unlimited.
func (c Config) rateOf(kind security.QuotaKind) float64 {
	switch kind {
	case security.ProducedBytes:
		return float64(c.ProducerByteRate)
	case security.FetchedBytes:
		return float64(c.ConsumerByteRate)
	case security.RequestTime:
		return c.RequestPercentage
	case security.PartitionChanges:
		return c.ControllerMutationRate
	}
	return 0
}
