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
		failure := errorIn(reflect.ValueOf(resp).Elem(), kerr.IsRetriable)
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

// ask is Call that also fails for an error code that is not retriable.
func ask[R kmsg.Response](c *conn, req kmsg.Request) (none R, _ error) {
	resp, err := c.Call(req)
	if err == nil {
		err = responseError(resp)
	}
	if err != nil {
		return none, fmt.Errorf("%s: %w", kmsg.NameForKey(req.Key()), err)
	}
	return resp.(R), nil
}

// do is ask for requests whose responses are not needed. It stops at the first error.
func (c *conn) do(requests ...kmsg.Request) error {
	for _, req := range requests {
		if _, err := ask[kmsg.Response](c, req); err != nil {
			return err
		}
	}
	return nil
}

func responseError(resp kmsg.Response) error {
	return errorIn(reflect.ValueOf(resp).Elem(), func(error) bool { return true })
}

// errorIn returns the first matching error code at any depth of a response, or nil.
func errorIn(v reflect.Value, matches func(error) bool) error {
	switch v.Kind() {
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Struct {
			return nil
		}
		for i := range v.Len() {
			if err := errorIn(v.Index(i), matches); err != nil {
				return err
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			field := v.Field(i)
			if field.Kind() == reflect.Int16 && field.Int() != 0 && v.Type().Field(i).Name == "ErrorCode" {
				if err := kerr.ErrorForCode(int16(field.Int())); matches(err) {
					return err
				}
			} else if err := errorIn(field, matches); err != nil {
				return err
			}
		}
	}
	return nil
}
