// Package gettelemetrysubscriptions handles GetTelemetrySubscriptions (key 71), version 0: it
// tells a client which metrics to push, and how often.
//
// KIP-714. With no metrics configured, which is the default, the response names none, and
// clients push nothing.
package gettelemetrysubscriptions

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/telemetry"
)

// badRequest responds to a malformed request with a top-level INVALID_REQUEST.
var badRequest = handler.InvalidRequest(func(r *kmsg.GetTelemetrySubscriptionsResponse, code int16) { r.ErrorCode = code })

// codecs lists the compression types that a client may use for its metrics, in Kafka's order of
// preference.
var codecs = []int8{int8(record.Zstd), int8(record.LZ4), int8(record.Gzip), int8(record.Snappy)}

// New returns the handler. The API is advertised only while some client metrics are configured,
// because clients request a subscription as soon as they see the API, and write a log message about
// it. ApiVersions omits the API while none are configured.
func New(store *telemetry.Store) handler.Handler {
	return handler.For(0, 0, badRequest, server{store}.subscribe,
		handler.HiddenWhile(func() bool { return !store.Wanted() }))
}

type server struct{ store *telemetry.Store }

// subscribe returns the client's subscription. Its only error is THROTTLING_QUOTA_EXCEEDED,
// for a client that asks again too early.
func (s server) subscribe(_ context.Context, call handler.Call, req *kmsg.GetTelemetrySubscriptionsRequest) (*kmsg.GetTelemetrySubscriptionsResponse, error) {
	resp := kmsg.NewPtrGetTelemetrySubscriptionsResponse()
	// The metrics to push can depend on the client's ID and on details of its connection (PeerOf).
	subscription, err := s.store.SubscribePeer(req.ClientInstanceID, call.ClientID, telemetry.PeerOf(call))
	if err != nil {
		resp.ErrorCode = kerr.ThrottlingQuotaExceeded.Code
		return resp, nil
	}
	resp.ClientInstanceID, resp.SubscriptionID = subscription.Client, subscription.ID
	resp.AcceptedCompressionTypes = codecs
	resp.PushIntervalMillis = int32(subscription.Interval.Milliseconds()) // #nosec G115 -- the configuration is checked to fit
	resp.TelemetryMaxBytes = s.store.Config().MaxBytes
	resp.RequestedMetrics = subscription.Metrics
	return resp, nil
}
