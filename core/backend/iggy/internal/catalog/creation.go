// This file runs the creation of a topic in the background, because Iggy can take longer for it than a client waits.
// createLocked in admin.go has the steps.

package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	errStillCreating driver.Reason = "Iggy is still creating it, which continues after this request"
	errInterrupted   driver.Reason = "its creation in Iggy was interrupted; the gateway's log has the cause"
)

// outageSeconds limits a creation whose request has ended. It is canceled when the server has been down for this long,
// so that it does not hold its locks throughout an outage.
const outageSeconds = 5

// creation tells the refresh that follows a creation which topic the gateway has just created. That topic is certainly
// the gateway's own and new, which the refresh cannot assume of other topics that it sees for the first time.
type creation struct {
	at driver.Topic
	// declared has the configs that the client has declared for the topic; see declared.go.
	declared map[string]string
}

// isOf reports whether c is the creation of a listed topic. c is nil in a refresh that follows no creation.
func (c *creation) isOf(l Listing) bool {
	return c != nil && c.at.Stream == l.At.Stream && c.at.Name == l.At.Name
}

// CreateTopic implements backend.Topics. Once a creation has begun, it continues after ctx has ended, because a client
// with a short timeout would otherwise never get its topic. The client's retry waits for the lock on the topic's name,
// and so for the first creation. As in Kafka, it then finds that the topic exists.
func (c *Catalog) CreateTopic(ctx context.Context, n backend.NewTopic) (backend.Topic, error) {
	if n.Partitions < 1 {
		return backend.Topic{}, backend.ErrPartitionCount
	}
	end, err := c.beginCreation(ctx, n.Name)
	if err != nil {
		return backend.Topic{}, err
	}
	n.Overrides = maps.Clone(n.Overrides)
	var created backend.Topic
	result := make(chan error, 1)
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	if !c.deps.Tasks.Go(func(running context.Context) {
		defer cancel()
		stop := context.AfterFunc(running, cancel)
		defer stop()
		var err error
		created, err = c.createLocked(work, n)
		end()
		result <- c.explainCreation(n.Name, err)
	}) {
		cancel()
		end()
		return backend.Topic{}, fmt.Errorf("%w: the gateway is stopping", backend.ErrUnavailable)
	}
	select {
	case err := <-result:
		return created, err
	case <-ctx.Done():
		c.deps.Tasks.Go(func(context.Context) {
			c.awaitOutage(work)
			cancel()
		})
		return backend.Topic{}, fmt.Errorf("%w: %w: %w", backend.ErrOutcomeUnknown, errStillCreating, ctx.Err())
	}
}

// beginCreation takes the locks for a new topic; see beginChange. Many applications try to create their topics at every
// start. So if the topic exists, it reports that without waiting for a permit, which slow creations may hold.
func (c *Catalog) beginCreation(ctx context.Context, name string) (end func(), _ error) {
	if c.cache.byName(name) != nil {
		endCheck, err := c.beginChangeNamed(ctx, name, 0)
		if err != nil {
			return nil, err
		}
		exists := c.cache.byName(name) != nil
		endCheck()
		if exists {
			return nil, backend.ErrTopicExists
		}
	}
	return c.beginChangeNamed(ctx, name, changesPartitions)
}

// awaitOutage returns when the server has not responded for outageSeconds, or ctx has ended.
func (c *Catalog) awaitOutage(ctx context.Context) {
	down := 0
	tasks.Every(ctx, time.Second, func() bool {
		down++
		if c.deps.Server.Up() {
			down = 0
		}
		return down < outageSeconds
	})
}

// explainCreation handles the errors of a creation for which Kafka's error code only tells the client to retry. It logs
// them, and adds a driver.Reason for the client if they have none. It returns other errors unchanged.
func (c *Catalog) explainCreation(topic string, err error) error {
	if !errors.Is(err, backend.ErrUnavailable) && !errors.Is(err, backend.ErrOutcomeUnknown) && !errors.Is(err, context.Canceled) {
		return err
	}
	c.deps.Log.Warn("the creation of a topic has not completed; its client can try again", zap.String("topic", topic), zap.Error(err))
	if errors.As(err, new(driver.Reason)) {
		return err
	}
	return fmt.Errorf("%w: %w", errInterrupted, err)
}
