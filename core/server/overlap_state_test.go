package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
)

// expiringLogins has sessions that must authenticate again within an hour.
type expiringLogins struct{ logins }

func (*expiringLogins) Session(security.Requester, []string) dispatch.Session {
	return &expiringSession{}
}

// expiringSession has no lock, so the race detector finds requests that use it concurrently.
type expiringSession struct {
	session
	expires time.Time
}

func (s *expiringSession) Authenticate(ctx context.Context, token []byte) handler.Authenticated {
	s.expires = time.Now().Add(time.Hour)
	return s.session.Authenticate(ctx, token)
}

func (s *expiringSession) Admit(spec handler.Spec, _ int16, _ string) error {
	if spec.Key == kmsg.Produce.Int16() && time.Now().After(s.expires) {
		return dispatch.ErrSessionExpired
	}
	return nil
}

// overlapAfterLogin authenticates, and has two requests in progress shortly before the session expires.
func overlapAfterLogin(t *testing.T) (*running, *client, *gated) {
	g := newGated()
	r := pipesWith(t, []Option{WithLogins(&expiringLogins{})},
		func(c *Config) { c.Protocol, c.IdleTimeout = SASLPlaintext, 2*time.Hour }, handler.Overlapping(g), newParked().asks())
	c := r.pipe()
	c.ask(token("open"), 4)
	time.Sleep(59 * time.Minute)
	<-c.pipeline(-1, 1, 2)
	require.Len(t, g.begun(), 2)
	return r, c, g
}

func TestLogNamesAClientWhoseSessionHasExpired(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, c, g := overlapAfterLogin(t)
		g.end(nil, 2, 1)
		c.stored(1, 1)
		c.stored(2, 2)
		time.Sleep(2 * time.Minute)
		c.sendRaw(frame(produceOf(3), 9, 3))
		c.expectClosed()
		synctest.Wait()
		require.Equal(t, 1, r.logs.FilterMessageSnippet("SASL session has expired").FilterFieldKey("client_id").Len())
	})
}

func TestReauthenticationBetweenOverlappingRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, c, g := overlapAfterLogin(t)
		c.sendRaw(append(frame(token("open"), 4, 3), append(frame(produceOf(4), 9, 4), frame(produceOf(5), 9, 5)...)...))
		time.Sleep(2 * time.Minute) // the first session expires
		require.Len(t, g.begun(), 2)
		g.end(nil, 2, 1)
		c.stored(1, 1)
		c.stored(2, 2)
		correlation, _ := c.receive()
		require.EqualValues(t, 3, correlation)
		require.Equal(t, []int{1, 2, 4, 5}, g.begun(), "requests overlap again")
		g.end(nil, 4, 3)
		c.stored(4, 4)
		c.stored(5, 5)
	})
}

func TestFailedReauthenticationAfterOverlappingRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, c, g := overlapAfterLogin(t)
		c.sendRaw(append(frame(token("wrong"), 4, 3), frame(produceOf(4), 9, 4)...))
		g.end(nil, 2, 1)
		c.stored(1, 1)
		c.stored(2, 2)
		correlation, _ := c.receive()
		require.EqualValues(t, 3, correlation)
		c.expectClosed()
		r.closed("login", 1)
		require.Len(t, g.begun(), 2)
	})
}

func TestSessionExpiresDuringOverlappingRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, c, g := overlapAfterLogin(t)
		time.Sleep(2 * time.Minute)
		c.sendRaw(frame(produceOf(3), 9, 3))
		g.end(nil, 2, 1)
		c.stored(1, 1)
		c.stored(2, 2)
		c.expectClosed()
		r.closed("login", 1)
		require.Len(t, g.begun(), 2)
	})
}

// series returns the only series of a metric.
func (r *running) series(name string) *dto.Metric {
	r.t.Helper()
	families, err := r.reg.Gather()
	require.NoError(r.t, err)
	var found []*dto.Metric
	for _, f := range families {
		if f.GetName() == "kafka_gateway_"+name {
			found = f.Metric
		}
	}
	require.Len(r.t, found, 1, name)
	return found[0]
}

// Each request is measured on its own. Waiting for earlier requests is not processing time.
func TestMetricsOfOverlappingRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGated()
		r := pipes(t, nil, handler.Overlapping(g))
		c := r.pipe()
		sizes := []int{10, 200, 3000}
		<-c.pipeline(-1, sizes...)
		synctest.Wait()
		require.EqualValues(t, 3, r.series("requests_in_flight").GetGauge().GetValue())
		g.end(nil, 3, 2, 1) // after one, two and three seconds
		received, sent := 0, 0
		for _, size := range sizes {
			_, rest := c.receive()
			received += len(frame(produceOf(size), 9, 0))
			sent += 8 + len(rest) // with the length and the correlation ID
		}
		require.Zero(t, r.series("requests_in_flight").GetGauge().GetValue())
		require.EqualValues(t, 3, r.series("requests_total").GetCounter().GetValue())
		require.EqualValues(t, received, r.series("request_bytes_total").GetCounter().GetValue())
		require.EqualValues(t, sent, r.series("response_bytes_total").GetCounter().GetValue())
		require.EqualValues(t, 3+3+3, r.series("request_duration_seconds").GetHistogram().GetSampleSum())
		require.EqualValues(t, 3+2+1, r.series("request_processing_seconds").GetHistogram().GetSampleSum())
	})
}
