package v09

import (
	"context"
	"errors"
	"fmt"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/frame"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/node"
)

// partition names a partition. The zero value stands for the server's metadata, which has
// its own consensus group.
type partition struct {
	topic driver.Topic
	id    uint32
}

var metadata partition

const (
	firstRetry = 5 * time.Millisecond
	maxRetry   = 200 * time.Millisecond
)

// exchange sends a request that concerns a target, and returns the response's payload.
// It repeats a request that the server did not accept, for up to the request timeout.
// Errors are as package driver describes them.
func (d *Driver) exchange(ctx context.Context, target partition, r node.Request) ([]byte, error) {
	var waited time.Duration
	for delay := firstRetry; ; delay = min(2*delay, maxRetry) {
		response, err := d.node.Do(ctx, r)
		if err != nil {
			if lost, ok := errors.AsType[*node.LostError](err); ok {
				return nil, d.unanswered(target, lost.Peer, lost.Cause)
			}
			return nil, err
		}
		payload, err := unwrap(r, response)
		switch code := driver.Code(err); {
		case err == nil:
			return payload, nil
		case code == codec.NotAccepted && waited < d.cfg.RequestTimeout:
		case code == codec.NotAccepted, code == codec.NotCommitted && r.Command.Operation == frame.Read:
			// The code is left out: to callers, a code means a permanent rejection.
			return nil, node.Unavailable(errors.New(err.Error()))
		case code == 0, code == codec.NotCommitted:
			return nil, d.unanswered(target, "", err)
		case r.Name == node.NameSend && !rejectsSend(code):
			// Callers send again without logging the error.
			d.storeFailures.Do(func() { d.log.Error("the Iggy server fails to store messages; its own log says why", zap.Error(err)) })
			return nil, d.unanswered(target, "", err)
		default:
			return nil, err
		}
		if err := sleep(ctx, delay); err != nil {
			return nil, err
		}
		waited += delay
	}
}

func unwrap(r node.Request, response node.Response) ([]byte, error) {
	if r.Command.Operation == frame.Read || r.Name == node.NameSend {
		return response.Body, codec.StatusError(response.Status)
	}
	return response.Result()
}

// rejectsSend reports whether a code proves that a send stored nothing. Any other code,
// such as one about a disk, leaves the outcome open.
func rejectsSend(code ierror.Code) bool {
	switch code {
	case ierror.InvalidCommandCode, ierror.InvalidFormatCode, ierror.FeatureUnavailableCode, ierror.InvalidIdentifierCode,
		ierror.UnauthorizedCode, ierror.ResourceNotFoundCode, ierror.StreamIdNotFoundCode, ierror.TopicIdNotFoundCode,
		ierror.PartitionNotFoundCode, ierror.TopicFullCode, ierror.InvalidMessagesCountCode, ierror.TooBigUserHeadersCode,
		ierror.TooBigMessagePayloadCode, ierror.TooManyMessagesCode, ierror.EmptyMessagePayloadCode,
		ierror.InvalidMessageChecksumCode:
		return true
	}
	return false
}

// query reads metadata and decodes it.
func query[T any](ctx context.Context, d *Driver, name node.Name, r codec.Request, decode func([]byte) (T, error)) (T, error) {
	return lookUp(ctx, d, name, r, decode, nil)
}

// lookUp is query for an object that may not exist. The server then sends an empty
// response, and lookUp returns the error missing.
func lookUp[T any](ctx context.Context, d *Driver, name node.Name, r codec.Request, decode func([]byte) (T, error), missing error) (T, error) {
	var zero T
	body, err := d.exchange(ctx, metadata, node.Request{Request: r, Lane: node.Admin, Name: name})
	switch {
	case err != nil:
		return zero, err
	case len(body) == 0 && missing != nil:
		return zero, missing
	}
	value, err := decode(body)
	if err != nil {
		return zero, node.Unavailable(node.BadReply(err))
	}
	return value, nil
}

// checkNames rejects what the protocol cannot encode.
func checkNames(names ...string) error {
	for _, name := range names {
		if name == "" || len(name) > codec.MaxName {
			return fmt.Errorf("%w: a name must have 1 to %d bytes", ierror.ErrInvalidIdentifier, codec.MaxName)
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
