package routed

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// maxSwaps bounds the attempts to change configs that others keep changing.
const maxSwaps = 100

type newTopic struct {
	Topic             backend.NewTopic
	ReplicationFactor int16
}

type growth struct {
	Topic uuid.UUID
	Total int32
}

// swap is a request to the controller to replace configs with New, if they are still Old. Unless Replace is set, it
// only reads them. AlterTopic and AlterTopicDefaults use it because their callback cannot be sent to another gateway.
type swap[Configs any] struct {
	Topic    uuid.UUID // zero for the topic defaults
	Replace  bool
	Old, New Configs
}

type swapped[Configs any] struct {
	Replaced bool
	Present  Configs // if they were not replaced
	Invalid  topicconfig.Error
}

var (
	createTopic = newMethod("CreateTopic", controllerWrite, func(s Store, ctx context.Context, r newTopic) (backend.Topic, error) {
		return s.CreateTopic(backend.WithReplicationFactor(ctx, r.ReplicationFactor), r.Topic)
	})
	deleteTopic = newMethod("DeleteTopic", offsetsWrite, func(s Store, ctx context.Context, id uuid.UUID) (peer.Empty, error) {
		return peer.Empty{}, s.DeleteTopic(ctx, id)
	})
	growTopic = newMethod("GrowTopic", controllerWrite, func(s Store, ctx context.Context, r growth) (peer.Empty, error) {
		return peer.Empty{}, s.GrowTopic(ctx, r.Topic, r.Total)
	})
	swapOverrides = newMethod("SwapOverrides", controllerWrite, func(s Store, ctx context.Context, r swap[map[string]string]) (swapped[map[string]string], error) {
		return r.apply(maps.Equal, func(change func(map[string]string) (map[string]string, error)) error {
			return s.AlterTopic(ctx, r.Topic, change)
		})
	})
	swapDefaults = newMethod("SwapDefaults", controllerWrite, func(s Store, ctx context.Context, r swap[topicconfig.Defaults]) (swapped[topicconfig.Defaults], error) {
		return r.apply(topicconfig.Defaults.Equal, func(change func(topicconfig.Defaults) (topicconfig.Defaults, error)) error {
			return s.AlterTopicDefaults(ctx, change)
		})
	})
)

// CreateTopic implements backend.Topics.
func (b *Backend) CreateTopic(ctx context.Context, t backend.NewTopic) (backend.Topic, error) {
	created, err := createTopic.onController(ctx, b, newTopic{t, backend.RequestedReplicationFactor(ctx)})
	return created, b.synced(ctx, err)
}

// DeleteTopic implements backend.Topics.
func (b *Backend) DeleteTopic(ctx context.Context, id uuid.UUID) error {
	_, err := deleteTopic.onController(ctx, b, id)
	return b.synced(ctx, err)
}

// GrowTopic implements backend.Topics.
func (b *Backend) GrowTopic(ctx context.Context, id uuid.UUID, total int32) error {
	_, err := growTopic.onController(ctx, b, growth{id, total})
	return b.synced(ctx, err)
}

// AlterTopic implements backend.Topics. It may call change more than once.
func (b *Backend) AlterTopic(ctx context.Context, id uuid.UUID, change func(map[string]string) (map[string]string, error)) error {
	err := b.Store.AlterTopic(ctx, id, change)
	if scaleout.Refused(err) {
		err = compareAndSwap(ctx, b, swapOverrides, id, change)
	}
	return b.synced(ctx, err)
}

// AlterTopicDefaults implements backend.TopicDefaults. It may call change more than once.
func (b *Backend) AlterTopicDefaults(ctx context.Context, change func(topicconfig.Defaults) (topicconfig.Defaults, error)) error {
	err := b.Store.AlterTopicDefaults(ctx, change)
	if scaleout.Refused(err) {
		err = compareAndSwap(ctx, b, swapDefaults, uuid.Nil, change)
	}
	return b.synced(ctx, err)
}

// synced returns result after this gateway has caught up with the controller, so that the caller then sees the change,
// or the state that made it fail. It does not wait if the controller was unavailable or the outcome is unknown.
func (b *Backend) synced(ctx context.Context, result error) error {
	if !errors.Is(result, backend.ErrUnavailable) && !errors.Is(result, backend.ErrOutcomeUnknown) {
		b.router.CatchUp(ctx)
	}
	return result
}

// compareAndSwap reads the controller's configs, applies change locally, and asks the controller to store the result.
// It starts over if the configs have changed in between.
func compareAndSwap[Configs any](
	ctx context.Context, b *Backend, m *method[swap[Configs], swapped[Configs]], topic uuid.UUID, change func(Configs) (Configs, error),
) error {
	request := swap[Configs]{Topic: topic}
	for range maxSwaps {
		response, err := m.onController(ctx, b, request)
		switch {
		case err != nil && !request.Replace:
			return scaleout.ReadOnly(err)
		case err != nil || response.Replaced:
			return err
		case response.Invalid != "":
			return response.Invalid
		}
		request.Replace, request.Old = true, response.Present
		if request.New, err = change(response.Present); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: the configs keep changing", backend.ErrUnavailable)
}

// apply performs the swap on the controller. alter is the store's AlterTopic or AlterTopicDefaults.
func (s swap[Configs]) apply(equal func(a, b Configs) bool, alter func(func(Configs) (Configs, error)) error) (swapped[Configs], error) {
	var result swapped[Configs]
	keep := errors.New("keep the configs")
	err := alter(func(present Configs) (Configs, error) {
		if !s.Replace || !equal(present, s.Old) {
			result.Present = present
			return present, keep
		}
		return s.New, nil
	})
	if errors.Is(err, keep) || errors.As(err, &result.Invalid) {
		return result, nil
	}
	result.Replaced = err == nil
	return result, err
}
