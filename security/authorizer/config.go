package authorizer

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/iggykafka/gateway/core/security"
)

// None disables authorization: every operation is allowed.
const None = "none"

// Config is the section "authorization".
type Config struct {
	// Authorizer selects the authorizer (default none). "none" allows every operation.
	// "acls" uses the ACLs managed with kafka-acls. "iggy" uses the permissions of the
	// Iggy server's users.
	Authorizer string `config:"authorizer"`
	// SuperUsers lists the principals that are allowed every operation regardless of
	// the authorizer, such as User:admin (default "": none). An unauthenticated client
	// is User:ANONYMOUS.
	SuperUsers []string `config:"super_users"`
	// CredentialReaders lists the principals that may read the SCRAM credentials of all
	// users, over TLS or the loopback interface (default "": none). Name a replica's
	// principal, such as User:replicator, so that the replica copies the users.
	CredentialReaders []string `config:"credential_readers"`
	// AllowIfNoACL allows every operation on resources that have no ACLs, like Kafka's
	// allow.everyone.if.no.acl.found (default false).
	AllowIfNoACL bool `config:"allow_if_no_acl"`
	// MaxACLs is the maximum total number of ACL entries (default 10000).
	MaxACLs int `config:"max_acls"`
	// CacheTime is how long the iggy authorizer caches a user's permissions (default
	// 10s; minimum 1s). A revoked permission stays in effect for up to this long.
	// Other authorizers ignore this key.
	CacheTime time.Duration `config:"cache_time"`
	// StaleTime is how long the iggy authorizer keeps using cached permissions while
	// the Iggy server is unreachable (default 5m; minimum authorization.cache_time).
	StaleTime time.Duration `config:"stale_time"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{Authorizer: None, MaxACLs: 10_000, CacheTime: 10 * time.Second, StaleTime: 5 * time.Minute}
}

// Validate reports every invalid value with its key, one per line.
func (c Config) Validate() error {
	_, err := c.superUsers()
	errs := []error{err}
	for _, text := range c.CredentialReaders {
		if p, err := security.ParsePrincipal(text); err != nil {
			errs = append(errs, fmt.Errorf("authorization.credential_readers: %w", err))
		} else if p == security.Anonymous || p.Name == "*" {
			errs = append(errs, fmt.Errorf("authorization.credential_readers: %s is not allowed; name each authenticated principal", p))
		}
	}
	if c.CacheTime < minCacheTime || c.CacheTime > maxCacheTime {
		errs = append(errs, fmt.Errorf("authorization.cache_time: %s is out of range; set %s to %s", c.CacheTime, minCacheTime, maxCacheTime))
	}
	if c.StaleTime < c.CacheTime || c.StaleTime > maxStaleTime {
		errs = append(errs, fmt.Errorf("authorization.stale_time: %s is out of range; set it to between authorization.cache_time, %s, and %s", c.StaleTime, c.CacheTime, maxStaleTime))
	}
	return errors.Join(errs...)
}

// Limits on the configurable values.
const (
	minCacheTime = time.Second
	maxCacheTime = time.Hour
	maxStaleTime = 24 * time.Hour
)

// superUsers returns the principals of SuperUsers.
func (c Config) superUsers() (map[security.Principal]bool, error) {
	users := make(map[security.Principal]bool, len(c.SuperUsers))
	var errs []error
	for _, text := range c.SuperUsers {
		p, err := security.ParsePrincipal(text)
		if err != nil {
			errs = append(errs, fmt.Errorf("authorization.super_users: %w", err))
		}
		if strings.Contains(p.Name, ";"+p.Type+":") { // the syntax of Kafka's super.users
			errs = append(errs, fmt.Errorf("authorization.super_users: %q contains several principals: write a list such as [\"User:a\", \"User:b\"], or separate them with commas", text))
		}
		users[p] = true
	}
	return users, errors.Join(errs...)
}
