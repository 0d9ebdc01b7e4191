// Package pushtelemetry handles PushTelemetry (key 72), version 0: it receives a client's
// metrics, which are exposed as Prometheus series.
//
// KIP-714. The payload is OTLP, compressed with one of the record batch codecs. Package telemetry
// describes how the payload maps to series.
package pushtelemetry

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/telemetry"
)

// maxExpansion limits the decompressed size of a push, as a multiple of telemetry.max_bytes.
const maxExpansion = 8

// badRequest responds to a malformed request with a top-level INVALID_REQUEST.
var badRequest = handler.InvalidRequest(func(r *kmsg.PushTelemetryResponse, code int16) { r.ErrorCode = code })

// New returns the handler. The API is advertised only while some client metrics are configured,
// because clients request a subscription as soon as they see the API, and write a log message about
// it. ApiVersions omits the API while none are configured.
func New(store *telemetry.Store) handler.Handler {
	return handler.For(0, 0, badRequest, receiver{store}.push,
		handler.HiddenWhile(func() bool { return !store.Wanted() }))
}

type receiver struct{ store *telemetry.Store }

func (r receiver) push(ctx context.Context, call handler.Call, req *kmsg.PushTelemetryRequest) (*kmsg.PushTelemetryResponse, error) {
	resp := kmsg.NewPtrPushTelemetryResponse()
	// Admit checks the client's subscription, and the push's timing, compression and size.
	err := r.store.Admit(telemetry.Push{
		Client: req.ClientInstanceID, ClientID: call.ClientID, Peer: telemetry.PeerOf(call), Subscription: req.SubscriptionID,
		Terminating: req.Terminating, Compression: req.CompressionType, Size: len(req.Metrics),
	})
	if err == nil && len(req.Metrics) > 0 {
		err = r.ingest(ctx, call, req)
	}
	code, ok := codeOf(err)
	if !ok {
		return nil, err
	}
	resp.ErrorCode = code
	return resp, nil
}

// ingest decompresses the payload and passes it to the store.
func (r receiver) ingest(ctx context.Context, call handler.Call, req *kmsg.PushTelemetryRequest) error {
	compressed, err := record.NewCompressed(record.Codec(req.CompressionType), req.Metrics)
	if err != nil {
		return err
	}
	limit := maxExpansion * int(r.store.Config().MaxBytes)
	if decoderMemory := compressed.Memory(); decoderMemory > 0 {
		// Charge decompression to the memory budget. decoderMemory is 0 without compression. The
		// output buffer may grow to twice what it holds.
		if err := call.Reserve(ctx, decoderMemory+2*int64(limit)); err != nil {
			return err
		}
	}
	data, err := compressed.Bytes(ctx, limit)
	if err != nil {
		return err
	}
	return r.store.Record(req.ClientInstanceID, data)
}

// codes maps errors to the codes that the client gets.
var codes = []struct {
	err  error
	code *kerr.Error
}{
	{telemetry.ErrID, kerr.InvalidRequest},
	{telemetry.ErrTerminating, kerr.InvalidRequest},
	{telemetry.ErrEarly, kerr.ThrottlingQuotaExceeded},
	{telemetry.ErrSubscription, kerr.UnknownSubscriptionID},
	{telemetry.ErrCompression, kerr.UnsupportedCompressionType},
	{telemetry.ErrTooLarge, kerr.TelemetryTooLarge},
	{record.ErrTooLong, kerr.TelemetryTooLarge},
	{record.ErrInvalid, kerr.InvalidRecord},
	{telemetry.ErrInvalid, kerr.InvalidRecord},
}

// codeOf returns the Kafka error code for err, or 0 for nil. ok is false for an error without a
// code, which closes the connection.
func codeOf(err error) (code int16, ok bool) {
	for _, c := range codes {
		if errors.Is(err, c.err) {
			return c.code.Code, true
		}
	}
	return 0, err == nil
}
