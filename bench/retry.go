package main

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/test/rawclient"
)

const (
	// retryTimeout is long enough for a Kafka broker to create thousands of partitions.
	retryTimeout = 3 * time.Minute
	maxBackoff   = 200 * time.Millisecond
)

// retry repeats attempt while it fails with an error that Kafka's protocol marks as retriable.
func retry(ctx context.Context, attempt func() error) error {
	begin := time.Now()
	for backoff := time.Millisecond; ; backoff = min(2*backoff, maxBackoff) {
		err := attempt()
		switch {
		case !kerr.IsRetriable(err):
			return err
		case time.Since(begin) > retryTimeout:
			return fmt.Errorf("still failing after %v: %w", retryTimeout, err)
		case !wait(ctx, backoff):
			return errors.Join(ctx.Err(), err)
		}
	}
}

// wait reports false if ctx ends first.
func wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// conn is a raw connection that retries retriable errors.
type conn struct {
	*rawclient.Conn
	ctx context.Context // ends the retries
}

// Call repeats a request until its response has no retriable error code. The caller checks for other codes.
func (c *conn) Call(req kmsg.Request) (resp kmsg.Response, err error) {
	err = retry(c.ctx, func() error {
		if resp, err = c.Conn.Call(req); err != nil {
			return err
		}
		failure := retriableIn(reflect.ValueOf(resp).Elem())
		if errors.Is(failure, kerr.NotCoordinator) || errors.Is(failure, kerr.CoordinatorNotAvailable) {
			// A new Kafka broker has no group coordinator until a client looks for one.
			if _, err := c.Conn.Call(&kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "bench"}); err != nil {
				return err
			}
		}
		return failure
	})
	return resp, err
}

// retriableIn returns the first retriable error code at any depth of a response, or nil.
func retriableIn(v reflect.Value) error {
	switch v.Kind() {
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Struct {
			return nil
		}
		for i := range v.Len() {
			if err := retriableIn(v.Index(i)); err != nil {
				return err
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			field := v.Field(i)
			if field.Kind() == reflect.Int16 && field.Int() != 0 && v.Type().Field(i).Name == "ErrorCode" {
				if err := kerr.ErrorForCode(int16(field.Int())); kerr.IsRetriable(err) {
					return err
				}
			} else if err := retriableIn(field); err != nil {
				return err
			}
		}
	}
	return nil
}
