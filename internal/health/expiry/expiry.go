package expiry

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/metric"
)

const (
	checkTimeout = 15 * time.Second
	// interval is the time between two checks. While one fails or finds something that expires soon,
	// it is shortInterval, so that a remedy soon ends the alert.
	interval, shortInterval = time.Hour, 5 * time.Minute
	logInterval             = 24 * time.Hour
)

// Remedy is what an operator does about a credential that expires.
const Remedy = "renew it; see docs/tasks/certificates.md"

// Times holds the expiry times of credentials, by names such as "the certificate of iggy:8090".
type Times map[string]time.Time

// Check finds the expiry times of the credentials that one key or section configures.
type Check struct {
	Key string
	// Read returns what it has found, even with an error.
	Read func(context.Context) (Times, error)
}

// Run calls Read with a timeout.
func (c Check) Run(ctx context.Context) (Times, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	return c.Read(ctx)
}

// Watcher repeats checks, and reports their results as metrics and warnings.
type Watcher struct {
	metric.Set
	expires, failing *prometheus.GaugeVec
	warnBefore       time.Duration
	log              *zap.Logger
}

// NewWatcher returns a watcher that begins to warn warnBefore an expiry.
func NewWatcher(warnBefore time.Duration, log *zap.Logger) *Watcher {
	w := &Watcher{warnBefore: warnBefore, log: log}
	w.expires = w.Gauges("credential_expires_timestamp_seconds",
		"Expiry time of a certificate or token that the gateway needs to reach another server, as a Unix timestamp.", "key", "name")
	w.failing = w.Gauges("credential_check_failing",
		"1 while the certificates or tokens of a configuration key are rejected or cannot be checked, 0 otherwise.", "key")
	return w
}

// Watch repeats a check until ctx ends. While the check fails, its earlier results stay.
func (w *Watcher) Watch(ctx context.Context, c Check) {
	known, logged := Times{}, map[string]time.Time{}
	warn := func(text string, field zap.Field) {
		if time.Since(logged[text]) >= logInterval {
			logged[text] = time.Now()
			w.log.Warn(text, zap.String("key", c.Key), field)
		}
	}
	var pause time.Duration
	failed := false // whether the latest check has failed
	for backoff.Sleep(ctx, pause) == nil {
		found, err := c.Run(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil && failed { // a single failure is usually a server that is still starting
			warn("cannot check when certificates and tokens expire", zap.Error(err))
		}
		failed = err != nil
		if failed {
			pause = shortInterval
			w.failing.WithLabelValues(c.Key).Set(1)
		} else {
			pause = interval
			w.failing.WithLabelValues(c.Key).Set(0)
		}
		for name := range known {
			if _, still := found[name]; !still && !failed {
				delete(known, name)
				w.expires.DeleteLabelValues(c.Key, name)
			}
		}
		for name, at := range found {
			known[name] = at
			w.expires.WithLabelValues(c.Key, name).Set(float64(at.Unix()))
		}
		for name, at := range known {
			if time.Until(at) < w.warnBefore {
				pause = shortInterval
				warn(name+" expires soon or has expired; "+Remedy, zap.Time("expires", at))
			}
		}
	}
}
