package server

import (
	"errors"
	"hash/maphash"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/dispatch"
)

// warningFor returns the log message for an error that needs the operator, or "". The client sees only
// a closed connection, so nobody else can learn the cause.
func warningFor(err error) string {
	switch {
	case errors.Is(err, dispatch.ErrUnsupportedVersion):
		return "refused a client that uses an unsupported API version"
	case errors.Is(err, dispatch.ErrSessionExpired):
		return "disconnected a client whose SASL session has expired; upgrade it to one that re-authenticates, or raise max_reauth"
	}
	return ""
}

const (
	// refusalReminder is the time between two warnings about one client.
	refusalReminder = 10 * time.Minute
	// maxRefusedClients is how many clients are remembered. It exceeds the number of warnings that the limits below
	// allow within refusalReminder.
	maxRefusedClients = 1024
	// These limit the warnings per minute, and their bursts, for all clients and for one host. The log drops a
	// message after 100 lines in a minute. One host gets only a part, because it may invent client IDs without end.
	warningsOfAll, warningsOfHost = 50, 20
)

// refusedClients decides which refusals get a warning. A client that retries in a loop must not use up the warnings
// of the others, so each client gets one warning per refusalReminder. If a rate limit suppresses a client's warning,
// a later attempt of that client can still get it.
type refusedClients struct {
	mu    sync.Mutex
	seed  maphash.Seed
	named *simplelru.LRU[refusedClient, time.Time]
	hosts *simplelru.LRU[string, *rate.Limiter]
	all   *rate.Limiter
}

type refusedClient struct {
	host     string
	clientID uint64 // a hash, because an ID can have 32 KiB
	reason   dispatch.Reason
}

func newRefusedClients() *refusedClients {
	named, _ := simplelru.NewLRU[refusedClient, time.Time](maxRefusedClients, nil) // fails only without a size
	hosts, _ := simplelru.NewLRU[string, *rate.Limiter](maxRefusedClients, nil)
	return &refusedClients{seed: maphash.MakeSeed(), named: named, hosts: hosts, all: perMinute(warningsOfAll)}
}

func perMinute(n int) *rate.Limiter {
	return rate.NewLimiter(rate.Every(time.Minute/time.Duration(n)), n)
}

// due reports whether a refusal gets a warning, and counts that warning.
func (r *refusedClients) due(now time.Time, from net.Addr, refusal *dispatch.Error) bool {
	host, _, _ := net.SplitHostPort(from.String())
	client := refusedClient{host, maphash.String(r.seed, refusal.ClientID), refusal.Reason}
	r.mu.Lock()
	defer r.mu.Unlock()
	if last, ok := r.named.Get(client); ok && now.Sub(last) < refusalReminder {
		return false
	}
	ofHost, ok := r.hosts.Get(host)
	if !ok {
		ofHost = perMinute(warningsOfHost)
		r.hosts.Add(host, ofHost)
	}
	allowed := ofHost.AllowN(now, 1) && r.all.AllowN(now, 1)
	if allowed {
		r.named.Add(client, now)
	}
	return allowed
}
