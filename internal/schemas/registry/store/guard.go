package store

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage/fastpath"
)

var errOwned = fmt.Errorf("%w: %s belongs to the gateway's schema registry", backend.ErrInternalTopic, TopicName)

// guard keeps Kafka clients from changing the topic while the registry may write to it. Such a client could be another
// registry. It would append without the condition that this one relies on, and the two would assign the same IDs.
type guard struct {
	backend.Backend
	fastpath.Offer
	log      *zap.Logger
	warnings rate.Sometimes
}

// Guard returns a backend that protects the topic. It wraps the backend instead of the Produce handler, because any
// Produce middleware turns off imports into all mirrors.
func Guard(inner backend.Backend, log *zap.Logger) backend.Backend {
	g := &guard{Backend: inner, log: log, warnings: rate.Sometimes{Interval: time.Minute}}
	g.Offer = fastpath.NewOffer(g, fastpath.Of(inner))
	return g
}

// Unwrap implements backend.Wrapper.
func (g *guard) Unwrap() backend.Backend { return g.Backend }

// owns reports whether id is the protected topic. If the topic cannot be looked up, owns returns false, and leaves it
// to the guarded call to report the error.
func (g *guard) owns(ctx context.Context, id uuid.UUID) bool {
	t, err := g.TopicByID(ctx, id)
	return err == nil && g.protects(t)
}

func (g *guard) protects(t backend.Topic) bool {
	return t.Name == TopicName && whyForeign(g.Backend, t) == ""
}

// IsProtected reports whether a backend has a Guard that refuses to append to a topic, and to grow, empty or delete it.
func IsProtected(b backend.Backend, t backend.Topic) bool {
	g, guarded := backend.As[*guard](b)
	return guarded && g.protects(t)
}

// refusal returns the error for a refused change. It also logs the reason, which Kafka's error code does not convey.
func (g *guard) refusal() error {
	g.warnings.Do(func() {
		g.log.Warn("a client may not change " + TopicName + ", because the gateway's schema registry writes to it; " +
			"set registry.read_only to leave the topic to another registry")
	})
	return errOwned
}

// Append implements backend.Logs.
func (g *guard) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	var own uuid.UUID
	for i, a := range batches {
		if topic := a.Partition.Topic; (i == 0 || topic != batches[i-1].Partition.Topic) && g.owns(ctx, topic) {
			own = topic
		}
	}
	if own == uuid.Nil {
		return g.Backend.Append(ctx, batches)
	}
	refused := func(a backend.Append) bool { return a.Partition.Topic == own }
	results := g.Backend.Append(ctx, slices.DeleteFunc(slices.Clone(batches), refused))
	for i, a := range batches {
		if refused(a) {
			results = slices.Insert(results, i, backend.Appended{Err: g.refusal(), BaseOffset: -1, LogStart: -1, AppendTime: -1})
		}
	}
	return results
}

// DeleteRecords implements backend.Logs.
func (g *guard) DeleteRecords(ctx context.Context, p backend.Partition, before int64) (int64, error) {
	if g.owns(ctx, p.Topic) {
		return -1, g.refusal()
	}
	return g.Backend.DeleteRecords(ctx, p, before)
}

// CreatesOnDemand keeps a Metadata request from auto-creating the topic. With the default configs, the registry could
// not write to it. Even with the right configs, it would be in the way of migrate, which refuses an existing topic.
func (*guard) CreatesOnDemand(name string) bool { return name == TopicName }

// DeleteTopic implements backend.Topics.
func (g *guard) DeleteTopic(ctx context.Context, id uuid.UUID) error {
	if g.owns(ctx, id) {
		return g.refusal()
	}
	return g.Backend.DeleteTopic(ctx, id)
}

// GrowTopic implements backend.Topics.
func (g *guard) GrowTopic(ctx context.Context, id uuid.UUID, total int32) error {
	if g.owns(ctx, id) {
		return g.refusal()
	}
	return g.Backend.GrowTopic(ctx, id, total)
}

// AlterTopic implements backend.Topics.
func (g *guard) AlterTopic(ctx context.Context, id uuid.UUID, change func(map[string]string) (map[string]string, error)) error {
	if !g.owns(ctx, id) {
		return g.Backend.AlterTopic(ctx, id, change)
	}
	return g.Backend.AlterTopic(ctx, id, func(present map[string]string) (map[string]string, error) {
		changed, err := change(present)
		if policy := changed[cleanupPolicy]; err == nil && policy != present[cleanupPolicy] && strings.TrimSpace(policy) != "compact" {
			return nil, &backend.ConfigError{Name: cleanupPolicy, Reason: "must stay compact while the gateway's schema registry writes to the topic"}
		}
		return changed, err
	})
}
