// Package selftest checks what the gateway assumes of an Iggy server against a running one.
// It uses only the driver's interface, and only a scratch stream that it creates and removes.
package selftest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// StreamPrefix begins the name of a scratch stream. The rest is random.
const StreamPrefix = "kafka-gateway-self-test-"

// cleanupTimeout limits the removal of the scratch stream.
const cleanupTimeout = 30 * time.Second

// Result is the outcome of one check.
type Result struct {
	// Name is a word or two, and Assumption a sentence about the server.
	Name, Assumption string
	// Err says what the server did instead, or is nil.
	Err error
}

// Options are the settings of a run.
type Options struct {
	// Durability is what the gateway asks for when it creates a topic.
	Durability driver.Durability
	// Timeout limits each check.
	Timeout time.Duration
	// Begins is called with the name of each check, before it runs. It may be nil.
	Begins func(check string)
}

// check tests one assumption with a topic of its own, which has two empty partitions.
type check struct {
	name, assumption string
	// applies is nil if the gateway assumes this of every server.
	applies func(driver.Capabilities) bool
	run     func(context.Context, *scratch) error
}

// Run runs the checks that apply to a started driver, until ctx ends. The last result is
// the removal of the scratch stream, which also takes place after that. An error means that
// not all checks have run.
func Run(ctx context.Context, server driver.Driver, opts Options) (results []Result, err error) {
	stream := StreamPrefix + strings.ToLower(rand.Text())
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		if driver.Code(err) == 0 { // an error code means that the server has refused to create the stream
			results = append(results, Result{"cleanup", "the scratch stream " + stream + " is removed", remove(ctx, server, stream, err)})
		}
	}()
	if _, err := server.EnsureStream(ctx, stream); err != nil {
		return nil, fmt.Errorf("create the scratch stream %s: %w", stream, err)
	}
	for _, c := range checks {
		if c.applies != nil && !c.applies(server.Capabilities()) {
			continue
		}
		if opts.Begins != nil {
			opts.Begins(c.name)
		}
		s := &scratch{server: server, topic: driver.Topic{Stream: stream, Name: c.name}, durability: opts.Durability}
		err := c.runOn(ctx, s, opts.Timeout)
		if ctx.Err() != nil {
			return results, ctx.Err()
		}
		results = append(results, Result{c.name, c.assumption, err})
		if err != nil && !server.Up() {
			return results, errors.New("the Iggy server has become unreachable")
		}
	}
	return results, nil
}

func (c check) runOn(ctx context.Context, s *scratch, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := s.create(ctx); err != nil {
		return fmt.Errorf("create a topic: %w", err)
	}
	return c.run(ctx, s)
}

// remove deletes the scratch stream. cause is why the run ended, which may be an unanswered
// request that still creates the stream.
func remove(ctx context.Context, server driver.Driver, stream string, cause error) error {
	_ = driver.Settled(ctx, cause)
	return eventually(ctx, func() error {
		if err := driver.Settled(ctx, server.DeleteStream(ctx, stream)); err != nil && !driver.IsMissing(err) {
			return err
		}
		switch _, err := server.Stream(ctx, stream); {
		case driver.IsMissing(err):
			return nil
		case err != nil:
			return err
		}
		return notYet("it still exists")
	})
}
