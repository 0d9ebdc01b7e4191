// Package cause carries the reason for an error code from the layer that knows it to the list of
// problems. A response has only the code, or a message that any client may read.
//
// Noting a cause never creates a problem. Package watchdog decides that from the response.
//
// It stays apart from package problem, which would link kmsg and core/backend into the coordinators.
package cause

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

type key struct{}

type note struct {
	err error
	at  time.Time
}

// WithNotes returns a context that keeps the latest note. There is one for each connection, so
// that a request allocates nothing.
func WithNotes(ctx context.Context) context.Context {
	return context.WithValue(ctx, key{}, new(atomic.Pointer[note]))
}

// Note records why the request of a context fails. It does nothing for any other context.
func Note(ctx context.Context, err error) {
	if latest, ok := ctx.Value(key{}).(*atomic.Pointer[note]); ok {
		latest.Store(&note{err, time.Now()})
	}
}

// Since returns the latest note, or nil if there has been none since a request began.
func Since(ctx context.Context, began time.Time) error {
	latest, ok := ctx.Value(key{}).(*atomic.Pointer[note])
	if !ok {
		return nil
	}
	if n := latest.Load(); n != nil && !n.at.Before(began) {
		return n.err
	}
	return nil
}

// ByClient marks an error that looks like a failure of the gateway, but that a client has caused.
func ByClient(err error) error { return byClient{err} }

// IsClient reports whether an error has the mark of [ByClient].
func IsClient(err error) bool {
	_, marked := errors.AsType[byClient](err)
	return marked
}

type byClient struct{ error }

func (e byClient) Unwrap() error { return e.error }

// BySharedLimit marks an error that looks like a client's mistake, but whose cause is a limit that
// all clients together have reached.
func BySharedLimit(err error) error { return bySharedLimit{err} }

// IsSharedLimit reports whether an error has the mark of [BySharedLimit].
func IsSharedLimit(err error) bool {
	_, marked := errors.AsType[bySharedLimit](err)
	return marked
}

type bySharedLimit struct{ error }

func (e bySharedLimit) Unwrap() error { return e.error }

// Redact returns an error that reads like public, and in which [Full] finds the one for operators.
func Redact(full, public error) error { return redacted{public, full} }

// Full returns the error that [Redact] has hidden in err, or else err.
func Full(err error) error {
	if r, ok := errors.AsType[redacted](err); ok {
		return r.full
	}
	return err
}

type redacted struct {
	error
	full error
}
