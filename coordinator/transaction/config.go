package transaction

import (
	"errors"
	"fmt"
	"time"
)

// Config is the section "transactions" of the configuration file.
type Config struct {
	// MaxTimeout is the maximum transaction timeout that a producer may request
	// (default 15m).
	MaxTimeout time.Duration `config:"max_timeout"`
	// IDExpiration is how long a transactional ID is kept after its last transaction
	// (default 168h).
	IDExpiration time.Duration `config:"id_expiration"`
	// MaxIDs is the maximum number of transactional IDs. At the limit, idle IDs expire
	// early (default 100000).
	MaxIDs int `config:"max_ids"`
	// MaxOpen is the maximum number of open transactions (default 10000).
	MaxOpen int `config:"max_open"`
	// MaxPartitions is the maximum number of partitions that one transaction may write
	// to (default 10000).
	MaxPartitions int `config:"max_partitions"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{
		MaxTimeout:    15 * time.Minute,
		IDExpiration:  7 * 24 * time.Hour,
		MaxIDs:        100_000,
		MaxOpen:       10_000,
		MaxPartitions: 10_000,
	}
}

// Validate reports every invalid value, one line each.
func (c Config) Validate() error {
	return errors.Join(
		positive("max_timeout", c.MaxTimeout),
		positive("id_expiration", c.IDExpiration),
		positive("max_ids", c.MaxIDs),
		positive("max_open", c.MaxOpen),
		positive("max_partitions", c.MaxPartitions),
	)
}

func positive[T int | time.Duration](key string, value T) error {
	if value > 0 {
		return nil
	}
	return fmt.Errorf("transactions.%s: %v is not positive", key, value)
}
