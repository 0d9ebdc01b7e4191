package iggyusers

import (
	"errors"
	"fmt"
	"time"
)

// Name is the value of sasl.plain.passwords that makes PLAIN check passwords with the Iggy server.
const Name = "iggy"

// Config is the section "sasl.iggy".
type Config struct {
	// CacheTime is how long a password that the Iggy server accepted is cached
	// (default 30s; 0: verify every authentication). An old password, or a deleted or
	// inactive user, can still authenticate for up to this long.
	CacheTime time.Duration `config:"cache_time,zero"`
	// MaxLogins is the maximum number of concurrent password checks sent to the Iggy
	// server (default 2). Each check briefly blocks the server.
	MaxLogins int `config:"max_logins"`
	// LoginRate is the maximum number of password checks sent to the Iggy server per
	// second (default 10). A few further checks are queued; beyond that, clients must
	// retry.
	LoginRate int `config:"login_rate"`
	// Timeout is how long a client waits for the Iggy server to verify its password
	// (default 5s). After the timeout, the connection is closed so that the client
	// retries.
	Timeout time.Duration `config:"timeout"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{CacheTime: 30 * time.Second, MaxLogins: 2, LoginRate: 10, Timeout: 5 * time.Second}
}

// Limits on the configurable values.
const (
	maxCacheTime = time.Hour
	// maxTimeout is the time after which package sasl abandons a step of an authentication.
	maxTimeout = 10 * time.Second
	maxLogins  = 1000 // applies to both max_logins and login_rate
)

// Validate reports every invalid value, one per line.
func (c Config) Validate() error {
	var errs []error
	invalidIf := func(wrong bool, key, format string, args ...any) {
		if wrong {
			errs = append(errs, fmt.Errorf("sasl.iggy.%s: %s", key, fmt.Sprintf(format, args...)))
		}
	}
	invalidIf(c.CacheTime < 0 || c.CacheTime > maxCacheTime, "cache_time", "%s is out of range; set 0s to %s", c.CacheTime, maxCacheTime)
	invalidIf(c.MaxLogins < 1 || c.MaxLogins > maxLogins, "max_logins", "%d is out of range; set 1 to %d", c.MaxLogins, maxLogins)
	invalidIf(c.LoginRate < 1 || c.LoginRate > maxLogins, "login_rate", "%d is out of range; set 1 to %d", c.LoginRate, maxLogins)
	invalidIf(c.Timeout <= 0 || c.Timeout > maxTimeout, "timeout", "%s is out of range; set above 0s, to %s", c.Timeout, maxTimeout)
	return errors.Join(errs...)
}
