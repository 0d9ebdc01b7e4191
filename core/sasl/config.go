package sasl

import (
	"errors"
	"fmt"
	"time"
)

// Config holds the settings of the section "sasl" that apply to all mechanisms.
// Each mechanism has its own subsection.
type Config struct {
	// Mechanisms lists the SASL mechanisms that listeners may offer (default "": every
	// mechanism that is built in and has the configuration it needs). OAUTHBEARER
	// needs sasl.oauthbearer.jwks.
	Mechanisms []string `config:"mechanisms"`
	// MaxReauth is the maximum lifetime of a SASL session, after which the client must
	// re-authenticate on its connection (default 0s: until the client's credential
	// expires).
	MaxReauth time.Duration `config:"max_reauth,zero"`
	// MaxTokenSize is the maximum size of a SASL token sent by a client (default
	// 64KiB). A larger token closes the connection.
	MaxTokenSize int `config:"max_token_size"`
	// MaxLogins is the maximum number of authentication attempts verified concurrently
	// (default 16). Further attempts are queued. Each one costs CPU time or a call to
	// another server.
	MaxLogins int `config:"max_logins"`
	// MaxLoginsPerAddress is the maximum number of authentication attempts from one IP
	// address verified concurrently (default 4). An IPv6 /64 network counts as one
	// address.
	MaxLoginsPerAddress int `config:"max_logins_per_address"`
	// FailureDelay is the delay before the response to a failed authentication
	// (default 100ms; 0: no delay and no brute-force limit). It doubles with each
	// further failure from the same IP address, and resets after a minute without
	// failures.
	FailureDelay time.Duration `config:"failure_delay,zero"`
	// MaxFailureDelay is the upper limit for the delay that starts at
	// sasl.failure_delay (default 5s). It also sets the brute-force limit: in this
	// time, one IP address can fail at most 32 times per user name and 128 times in
	// total.
	MaxFailureDelay time.Duration `config:"max_failure_delay,zero"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{
		MaxTokenSize:        64 << 10,
		MaxLogins:           16,
		MaxLoginsPerAddress: 4,
		FailureDelay:        100 * time.Millisecond,
		MaxFailureDelay:     5 * time.Second,
	}
}

// Limits on the configurable values.
const (
	// minTokenSize fits a password of the usual length.
	minTokenSize = 512
	maxTokenSize = 1 << 20
	// maxFailureDelay is below the time that clients wait for a response.
	maxFailureDelay = 30 * time.Second
	// maxReauthPeriod can be added to a time without overflowing int64 nanoseconds.
	maxReauthPeriod = 365 * 24 * time.Hour
	// minReauthPeriod is Kafka's minimum interval between re-authentications on a
	// connection.
	minReauthPeriod = time.Second
)

// Validate reports every invalid value, one per line.
func (c Config) Validate() error {
	var errs []error
	invalid := func(key, format string, args ...any) {
		errs = append(errs, fmt.Errorf("sasl.%s: %s", key, fmt.Sprintf(format, args...)))
	}
	seen := map[string]bool{}
	for _, name := range c.Mechanisms {
		if seen[name] {
			invalid("mechanisms", "%s is listed twice", name)
		}
		seen[name] = true
	}
	if c.MaxReauth != 0 && (c.MaxReauth < minReauthPeriod || c.MaxReauth > maxReauthPeriod) {
		invalid("max_reauth", "%s is neither 0s nor between %s and %s", c.MaxReauth, minReauthPeriod, maxReauthPeriod)
	}
	if c.MaxTokenSize < minTokenSize || c.MaxTokenSize > maxTokenSize {
		invalid("max_token_size", "%d is out of range; set %d to %d", c.MaxTokenSize, minTokenSize, maxTokenSize)
	}
	if c.MaxLogins < 1 {
		invalid("max_logins", "%d would block all authentication; set 1 or more", c.MaxLogins)
	}
	if c.MaxLoginsPerAddress < 1 {
		invalid("max_logins_per_address", "%d would block all authentication; set 1 or more", c.MaxLoginsPerAddress)
	}
	if c.FailureDelay < 0 || c.FailureDelay > maxFailureDelay {
		invalid("failure_delay", "%s is out of range; set 0s to %s", c.FailureDelay, maxFailureDelay)
	}
	if c.MaxFailureDelay < c.FailureDelay || c.MaxFailureDelay > maxFailureDelay {
		invalid("max_failure_delay", "%s is out of range; set it to between sasl.failure_delay, %s, and %s", c.MaxFailureDelay, c.FailureDelay, maxFailureDelay)
	}
	return errors.Join(errs...)
}
