package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/protocol"
)

// ErrAgain marks an error as temporary.
var ErrAgain = errors.New("no progress")

// IsTemporary reports whether the same request may succeed later.
func IsTemporary(err error) bool {
	var (
		shards *kadm.ShardErrors
		code   *kerr.Error
	)
	switch {
	case err == nil || errors.Is(err, context.Canceled) || errors.As(err, new(*TimeoutError)):
		return false
	case errors.Is(err, ErrAgain):
		return true
	case errors.As(err, &shards):
		return !slices.ContainsFunc(shards.Errs, func(e kadm.ShardError) bool { return !IsTemporary(e.Err) })
	case errors.As(err, &code):
		return code.Retriable && code != kerr.CorruptMessage
	}
	return kgo.IsRetryableBrokerErr(err) || errors.As(err, new(net.Error)) || errors.As(err, new(*kgo.ErrFirstReadEOF)) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || strings.Contains(err.Error(), "unknown broker")
}

// TimeoutError is a temporary error that lasted for longer than Options.Timeout.
type TimeoutError struct {
	After time.Duration
	Last  error
}

func (e *TimeoutError) Error() string {
	return fmt.Sprintf("gave up after %v (--timeout): %v", e.After, e.Last)
}

// IsFatal reports whether an error ends the operation, rather than the work on one object.
func IsFatal(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil || errors.As(err, new(*TimeoutError)))
}

// Unsupported reports whether a broker does not serve an API. kgo does not export those errors.
func Unsupported(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "broker is too old") || strings.Contains(err.Error(), "request key is unknown"))
}

// Denied reports whether an authorizer has refused a request.
func Denied(err error) bool {
	return errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed)
}

// WithPermissionHint names the permission that a denial is about.
func WithPermissionHint(err error, permission string) error {
	if Denied(err) {
		return fmt.Errorf("missing permission %s: %w", permission, err)
	}
	return err
}

// sideError is an error with the name of the cluster that it comes from.
type sideError struct {
	side string
	err  error
}

func (e sideError) Error() string { return e.side + ": " + e.err.Error() }
func (e sideError) Unwrap() error { return e.err }

// named adds the cluster's name to an error that has none yet.
func (c *Cluster) named(err error) error { return ofSide(c.Name, err) }

func ofSide(side string, err error) error {
	if errors.As(err, new(sideError)) {
		return err
	}
	return sideError{side, err}
}

// Explained adds the broker's message to an error that kadm has returned.
func Explained(err error, message string) error {
	if code := (*kerr.Error)(nil); errors.As(err, &code) {
		return ResponseError(code.Code, &message)
	}
	return err
}

// ResponseError returns the error of a response, with the broker's message if there is one.
func ResponseError(code int16, message *string) error {
	err := kerr.TypedErrorForCode(code)
	if err == nil {
		return nil
	}
	if message == nil || *message == "" {
		return err
	}
	return refusal{err, *message}
}

// refusal is an error code with the broker's message.
type refusal struct {
	code    *kerr.Error
	message string
}

func (r refusal) Error() string { return protocol.ErrorName(r.code) + ": " + r.message }
func (r refusal) Unwrap() error { return r.code }

// PermanentIfFull returns err as it is, unless it reports a full disk. It then makes the error permanent, because a
// replica that waited for space could not go on to free any.
func PermanentIfFull(err error) error {
	if errors.Is(err, kerr.KafkaStorageError) {
		return errors.New("the disk is full or has failed: " + err.Error())
	}
	return err
}
