package audit

import (
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/security"
)

// maxSources bounds the number of addresses that have their own rate limiter.
// The least recently seen address is evicted, which resets its limit. The
// overall rate limit still applies.
const maxSources = 4096

// lineLimiter rate limits the lines of one event type.
type lineLimiter struct {
	suppressedTotal prometheus.Counter // counts the suppressed lines
	perSource       int                // lines per minute from one IPv4 address or IPv6 /64 network

	mu         sync.Mutex
	all        *rate.Limiter                             // the overall limit
	sources    *simplelru.LRU[netip.Addr, *rate.Limiter] // the limit of each address
	suppressed int                                       // lines suppressed since the last one that was logged
}

func newLineLimiter(cfg Config, counter prometheus.Counter) *lineLimiter {
	sources, err := simplelru.NewLRU[netip.Addr, *rate.Limiter](maxSources, nil)
	if err != nil {
		panic(err) // only for a size below 1
	}
	return &lineLimiter{suppressedTotal: counter, perSource: cfg.RatePerSource, all: perMinute(cfg.Rate), sources: sources}
}

// perMinute returns a limiter for n events per minute, with a burst of n. 0
// means unlimited.
func perMinute(n int) *rate.Limiter {
	if n == 0 {
		return rate.NewLimiter(rate.Inf, 0)
	}
	return rate.NewLimiter(rate.Every(time.Minute/time.Duration(n)), n)
}

// allow reports whether a line about the client at host may be logged now. If
// earlier lines were suppressed, it also returns a log field with their number.
func (l *lineLimiter) allow(host string) (fields []zap.Field, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	source := security.Source(host) // the IPv4 address, or the IPv6 /64 network
	limiter, known := l.sources.Get(source)
	if !known {
		limiter = perMinute(l.perSource)
		l.sources.Add(source, limiter)
	}
	if !limiter.Allow() || !l.all.Allow() {
		l.suppressed++
		l.suppressedTotal.Inc()
		return nil, false
	}
	if l.suppressed > 0 {
		fields = append(fields, zap.Int("left_out_before", l.suppressed))
		l.suppressed = 0
	}
	return fields, true
}
