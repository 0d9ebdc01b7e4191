package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// Outage tracks a series of temporary errors, to tell when they should be reported and when to give up. The zero value
// has seen none.
type Outage struct {
	since, reported time.Time // when it began, and when Add last returned a report
	last            error
}

// Since returns when the outage began.
func (o Outage) Since() time.Time { return o.since }

// LastingError returns the last error of an outage that has lasted for some seconds, or nil.
func (o Outage) LastingError(now time.Time) error {
	if now.Sub(o.since) < reportEvery {
		return nil
	}
	return o.last
}

const (
	reportEvery = 5 * time.Second
	// quotaWindow is well above the time for which brokers count a fetch against a quota by default.
	quotaWindow = 30 * time.Second
)

// Failure is an error of one side.
type Failure struct {
	// Side is "source" or "target".
	Side string
	Err  error
	// Served is when a fetch from that side last returned records. It matters only for ErrThrottled.
	Served time.Time
}

// Failure returns the Failure for an error that a request to c has returned.
func (c *Cluster) Failure(err error) Failure {
	return Failure{Side: c.Name, Err: err, Served: time.Unix(0, c.served.Load())}
}

// Add records a failure. It returns err if the caller must give up: the failure is permanent, or the outage has lasted
// for longer than timeout. Zero is no timeout. Otherwise it returns the failure as report every few seconds, for the
// caller to show to the user.
func (o *Outage) Add(now time.Time, f Failure, timeout time.Duration) (report, err error) {
	if !IsTemporary(f.Err) {
		return nil, ofSide(f.Side, f.Err)
	}
	if o.since.IsZero() {
		o.since, o.reported = now, now
	}
	o.last = ofSide(f.Side, f.Err)
	// Clones share a quota, so one can be throttled because another gets records. The outage then counts only from when
	// the last fetch with records has left the quota's window.
	if used := f.Served.Add(quotaWindow); errors.Is(f.Err, ErrThrottled) && used.After(o.since) {
		o.since = used
	}
	if timeout > 0 && now.Sub(o.since) > timeout {
		return nil, ofSide(f.Side, &TimeoutError{timeout, f.Err})
	}
	if now.Sub(o.reported) <= reportEvery {
		return nil, nil
	}
	o.reported = now
	return o.last, nil
}

// TolerateUntilTimeout adds err to an outage, and reports it through Waiting if that is due. It returns nil if the
// caller may try again.
func (c *Cluster) TolerateUntilTimeout(o *Outage, err error) error {
	report, err := o.Add(time.Now(), c.Failure(err), c.Timeout)
	if report != nil && c.Waiting != nil {
		c.Waiting(report)
	}
	return err
}

var retries = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// WithRetryLimit returns a view of c whose retries end after limit, so that one failing partition or group does not
// hold up the others. The error is then still temporary, and not fatal. The limit never interrupts a request. It does
// not apply to throttling, or while the whole cluster is unreachable.
func (c *Cluster) WithRetryLimit(limit time.Duration) *Cluster {
	view := *c
	view.limit = limit
	if c.Timeout > 0 {
		view.limit = min(limit, c.Timeout/2)
	}
	return &view
}

// Retry calls try until it succeeds, fails permanently, or has failed for the timeout or the limit of
// [Cluster.WithRetryLimit]. Its error names the side.
func (c *Cluster) Retry(ctx context.Context, try func() error) error {
	var (
		outage  Outage
		failing time.Time // since when this request has been failing although the cluster is reachable
	)
	for range retries.Attempts(ctx) {
		err := try()
		if err == nil {
			return nil
		}
		if err := c.TolerateUntilTimeout(&outage, err); err != nil {
			return err
		}
		// The client forgets a controller or a coordinator when a dial fails. It does not if the address of a broker
		// that has left still accepts connections, as a proxy does. So refresh its metadata, which happens in the
		// background.
		c.Client.ForceMetadataRefresh()
		switch {
		case c.limit == 0 || errors.Is(err, ErrThrottled):
		case !c.reachable(ctx):
			failing = time.Time{}
		case failing.IsZero():
			failing = time.Now()
		case time.Since(failing) > c.limit:
			return c.named(err)
		}
	}
	return ctx.Err()
}

func (c *Cluster) reachable(ctx context.Context) bool {
	_, err := c.metadata(ctx, []string{})
	return err == nil
}

// RetryBrokers is Retry for requests to particular brokers. The first attempt gets ids. A broker may have left for
// good, so each later attempt gets the brokers that the cluster lists by then, of which there is at least one.
func (c *Cluster) RetryBrokers(ctx context.Context, ids []int32, try func(ids []int32) error) error {
	first := true
	return c.Retry(ctx, func() error {
		if first {
			first = false
			return try(ids)
		}
		now, err := c.metadata(ctx, []string{})
		if err != nil {
			return err
		}
		return try(now.Brokers)
	})
}

// RetryTopic is Retry for a request about a topic. It ends if the topic has been deleted.
func (c *Cluster) RetryTopic(ctx context.Context, name string, try func() error) error {
	return c.Retry(ctx, func() error {
		err := try()
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			if m, failed := c.metadata(ctx, []string{name}); failed == nil && !m.MayHave(name) {
				return fmt.Errorf("the topic %s was deleted", name)
			}
		}
		return err
	})
}
