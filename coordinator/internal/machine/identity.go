package machine

import (
	"strings"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// Identity holds the IDs and timeouts that a member sends in its requests, in all protocols.
type Identity struct {
	ID                               string
	Instance, Rack                   string // "" for none
	ClientID, ClientHost             string
	SessionTimeout, RebalanceTimeout time.Duration
}

// NewIdentity returns the identity of a member that joins. It has the client's ID and host only if
// RetainClientIdentity is on.
func NewIdentity(cfg *coordinator.Config, id string, instance *string, clientID, host string) Identity {
	identity := Identity{ID: id, Instance: ValueOr(instance, "")}
	if cfg.RetainClientIdentity == coordinator.On {
		identity.ClientID, identity.ClientHost = clientID, host
	}
	return identity
}

// SetRebalanceTimeout sets the rebalance timeout, capped at the configured maximum. If timeout is
// not positive, the session timeout is used instead, so set SessionTimeout first.
func (i *Identity) SetRebalanceTimeout(cfg *coordinator.Config, timeout time.Duration) {
	i.RebalanceTimeout = timeout
	if timeout <= 0 {
		i.RebalanceTimeout = i.SessionTimeout
	}
	if cfg.MaxRebalanceTimeout > 0 {
		i.RebalanceTimeout = min(i.RebalanceTimeout, cfg.MaxRebalanceTimeout)
	}
}

// TextSize returns the total length of the identity's strings.
func (i *Identity) TextSize() int {
	return len(i.ID) + len(i.Instance) + len(i.Rack) + len(i.ClientID) + len(i.ClientHost)
}

// IsBlank reports whether a field of a request is not null, but is empty or only white space.
func IsBlank(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }

// ValueOr returns *p, or fallback if p is nil.
func ValueOr[T any](p *T, fallback T) T {
	if p == nil {
		return fallback
	}
	return *p
}

// NilIfZero returns a pointer to v, or nil if v is the zero value.
func NilIfZero[T comparable](v T) *T {
	if v == *new(T) {
		return nil
	}
	return &v
}
