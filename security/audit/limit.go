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
// The least recently seen one is evicted, which resets its limit. The overall
// rate limit still applies.
const maxSources = 4096

// lineLimiter rate limits the lines of one event type.
type lineLimiter struct {
	suppressedTotal prometheus.Counter // counts the suppressed lines
	perSource       int                // lines per minute from one IPv4 address or IPv6 /64 network

	mu         sync.Mutex
	all        *rate.Limiter
	sources    *simplelru.LRU[netip.Addr, *rate.Limiter]
	suppressed int // lines suppressed since the last one that was logged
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

// allow reports whether a line may be logged now. If lines were suppressed
// before it, allow also returns a log field with their number.
func (k *lineLimiter) allow(host string) (fields []zap.Field, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	source := security.Source(host) // the IPv4 address, or the IPv6 /64 network
	limiter, known := k.sources.Get(source)
	if !known {
		limiter = perMinute(k.perSource)
		k.sources.Add(source, limiter)
	}
	if !limiter.Allow() || !k.all.Allow() {
		k.suppressed++
		k.suppressedTotal.Inc()
		return nil, false
	}
	if k.suppressed > 0 {
		fields = append(fields, zap.Int("left_out_before", k.suppressed))
		k.suppressed = 0
	}
	return fields, true
}
