package schemaregistry

import (
	"context"
	"errors"
	"runtime"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/feature/schemas"
	"github.com/iggykafka/gateway/plugin"
)

const (
	// largeValue is the size in bytes above which a validation needs a slot.
	largeValue = 4 << 10
	// registryTopic is where registries keep their schemas. Validating it would stop the registry.
	registryTopic = "_schemas"
)

type validator struct {
	registry *schemas.Registry
	// slots limits how many large values are decoded at once, which bounds their memory.
	slots    chan struct{}
	log      *zap.Logger
	warnings rate.Sometimes
}

func newValidator(registry *schemas.Registry, log *zap.Logger) *validator {
	return &validator{registry, make(chan struct{}, runtime.GOMAXPROCS(0)), log, rate.Sometimes{Interval: time.Minute}}
}

func (v *validator) validate(ctx context.Context, _ handler.Call, r *plugin.Record) error {
	if r.Value == nil || r.Topic == registryTopic {
		return nil
	}
	var header []byte
	for _, h := range r.Headers {
		if h.Key == schemas.ValueHeader {
			header = h.Value
		}
	}
	check, err := v.registry.Validator(ctx, r.Topic+"-value", r.Value, header)
	if errors.Is(err, schemas.ErrUnavailable) { // the cause can name the registry's address, so only the log has it
		v.warnings.Do(func() {
			v.log.Warn("schema lookup failed; producers retry", zap.String("topic", r.Topic), zap.Error(err))
		})
		return plugin.Retry("%v in the schema registry; the gateway's log has the cause", schemas.ErrUnavailable)
	}
	if err == nil && len(r.Value) > largeValue {
		select {
		case v.slots <- struct{}{}:
			defer func() { <-v.slots }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if err == nil {
		err = check()
	}
	if err != nil {
		return plugin.Reject("invalid value: %v", err)
	}
	return nil
}
