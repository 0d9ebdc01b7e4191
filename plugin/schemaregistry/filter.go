package schemaregistry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/health/cause"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/jsondoc"
	"github.com/iggykafka/gateway/plugin"
	"github.com/iggykafka/gateway/plugin/internal/validation"
)

// validator rejects a produced record unless its value matches the schema that the record names. If the registry is
// unavailable, it makes the producer retry.
type validator struct {
	registry   *schemas.Registry
	strategies []schemas.Strategy
	memory     *validation.Memory
	log        *zap.Logger
	warnings   rate.Sometimes
}

func newValidator(registry *schemas.Registry, strategies []schemas.Strategy, log *zap.Logger) *validator {
	return &validator{registry, strategies, validation.NewMemory(), log, rate.Sometimes{Interval: time.Minute}}
}

func (v *validator) validate(ctx context.Context, call handler.Call, r *plugin.Record) error {
	if r.Value == nil {
		return nil
	}
	var header []byte
	for _, h := range r.Headers {
		if h.Key == schemas.ValueHeader {
			header = h.Value
		}
	}
	from := schemas.Origin{Topic: r.Topic, Producer: schemas.Producer{Host: call.Host}}
	if call.Peer != nil {
		from.Producer.Port = call.Peer.Port
	}
	value, err := v.registry.Validator(ctx, from, v.strategies, r.Value, header)
	if errors.Is(err, schemas.ErrUnavailable) { // the cause can name the registry's address, so producers do not get it
		v.warnings.Do(func() {
			v.log.Warn("schema lookup failed; producers retry", zap.String("topic", r.Topic), zap.Error(err))
		})
		return plugin.Retry("%w in the schema registry; the gateway's log has the cause", cause.Redact(err, schemas.ErrUnavailable))
	}
	if err == nil {
		err = v.memory.Check(ctx, call.Peer, r.Topic, value.Cost(), func() error { return value.Check(ctx) })
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ctx.Err()): // the value may be valid
		return ctx.Err()
	case !v.mayDescribe(ctx, call, from, r.Value, header):
		return validation.Withhold(invalid(err), "invalid value; without READ on "+schemas.StorageTopic+", only the gateway's log has the reason")
	}
	return validation.Reject(invalid(err))
}

// mayDescribe reports whether a producer may learn why a value is invalid. The reason can reveal names from the
// schema that the record refers to. With a strategy that uses record names, a producer can refer to any schema in the
// registry. It then gets the reason only if it may read the registry's topic, or if the record names no schema other
// than one of its own topic's.
func (v *validator) mayDescribe(ctx context.Context, call handler.Call, from schemas.Origin, value, header []byte) bool {
	return !slices.ContainsFunc(v.strategies, func(s schemas.Strategy) bool { return s != schemas.TopicName }) ||
		call.AllowedUnaudited(ctx, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, schemas.StorageTopic) ||
		v.registry.CheckTopic(ctx, from, value, header) == nil
}

func invalid(err error) error {
	if errors.Is(err, jsondoc.ErrInvalidSchema) {
		return err
	}
	return fmt.Errorf("invalid value: %w", err)
}
