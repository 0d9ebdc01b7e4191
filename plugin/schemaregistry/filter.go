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

type validator struct {
	registry   *schemas.Registry
	strategies []schemas.Strategy
	slots      *validation.Slots
	log        *zap.Logger
	warnings   rate.Sometimes
}

func newValidator(registry *schemas.Registry, strategies []schemas.Strategy, log *zap.Logger) *validator {
	return &validator{registry, strategies, validation.NewSlots(), log, rate.Sometimes{Interval: time.Minute}}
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
	check, err := v.registry.Validator(ctx, from, v.strategies, r.Value, header)
	if errors.Is(err, schemas.ErrUnavailable) { // the cause can name the registry's address, so producers do not get it
		v.warnings.Do(func() {
			v.log.Warn("schema lookup failed; producers retry", zap.String("topic", r.Topic), zap.Error(err))
		})
		return plugin.Retry("%w in the schema registry; the gateway's log has the cause", cause.Redact(err, schemas.ErrUnavailable))
	}
	var result error
	flaw := invalid(err)
	if flaw != nil {
		result = validation.Reject(flaw)
	} else {
		result = v.slots.Check(ctx, call, len(r.Value), func() error {
			flaw = invalid(check())
			return flaw
		})
	}
	if flaw != nil && !v.mayDescribe(ctx, call, from, r.Value, header) {
		return validation.Withhold(flaw, "invalid value; without READ on "+schemas.StorageTopic+", only the gateway's log has the reason")
	}
	return result
}

// mayDescribe reports whether a producer may learn why a value is invalid. The reason can have names
// from the value's schema. With a strategy that uses record names, that may be any schema in the registry.
func (v *validator) mayDescribe(ctx context.Context, call handler.Call, from schemas.Origin, value, header []byte) bool {
	return !slices.ContainsFunc(v.strategies, func(s schemas.Strategy) bool { return s != schemas.TopicName }) ||
		call.AllowedUnaudited(ctx, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, schemas.StorageTopic) ||
		v.registry.CheckTopic(ctx, from, value, header) == nil
}

func invalid(err error) error {
	if err == nil || errors.Is(err, jsondoc.ErrInvalidSchema) {
		return err
	}
	return fmt.Errorf("invalid value: %w", err)
}
