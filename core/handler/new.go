package handler

import (
	"context"
	"reflect"
	"runtime"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/security"
)

// Req is a type constraint that ties a request type to its response type through kmsg's
// RequestWith method. A function that returns the response of a different API therefore
// does not compile.
type Req[T any, R kmsg.Response] interface {
	*T
	kmsg.Request
	RequestWith(context.Context, kmsg.Requestor) (R, error)
}

// Option modifies the [Spec] of a handler that [For] or [New] creates.
type Option func(*Spec)

// AdvertiseFrom sets the lowest version that ApiVersions advertises; see
// [Spec.AdvertisedMin].
func AdvertiseFrom(min int16) Option { return func(s *Spec) { s.AdvertisedMin = min } }

// HiddenIf omits the API from ApiVersions if hidden is true; see [Spec.Hidden].
func HiddenIf(hidden bool) Option { return HiddenWhile(func() bool { return hidden }) }

// HiddenWhile omits the API from ApiVersions whenever hidden returns true; see [Spec.Hidden].
func HiddenWhile(hidden func() bool) Option { return func(s *Spec) { s.Hidden = hidden } }

// Unsupported sets the function that responds to versions outside the handler's range; see
// [Spec.Unsupported].
func Unsupported(answer func(Call) kmsg.Response) Option {
	return func(s *Spec) { s.Unsupported = answer }
}

// Sized sets the function that estimates the encoded size of a response; see
// [Spec.EncodedSize].
func Sized[R kmsg.Response](size func(R) int) Option {
	return func(s *Spec) {
		s.EncodedSize = func(resp kmsg.Response) int { return size(resp.(R)) }
	}
}

// Parts sets the function that lists the large byte fields of a response; see [Spec.Parts].
func Parts[R kmsg.Response](parts func(resp R, each func(part *[]byte))) Option {
	return func(s *Spec) {
		s.Parts = func(resp kmsg.Response, each func(*[]byte)) { parts(resp.(R), each) }
	}
}

// BeforeLogin allows the API to be used before authentication; see [Spec.BeforeLogin].
func BeforeLogin() Option { return func(s *Spec) { s.BeforeLogin = true } }

// ClosesAfter makes some responses the last of their connection; see [Spec.ClosesAfter].
func ClosesAfter(last func(kmsg.Response) bool) Option { return func(s *Spec) { s.ClosesAfter = last } }

// Authorizes declares the handler's authorization checks; see [Check].
func Authorizes(checks ...Check) Option { return func(s *Spec) { s.Checks = checks } }

// ChargesQuota selects the byte quota that the API is charged to; see [Spec.Quota].
func ChargesQuota(kind security.QuotaKind) Option { return func(s *Spec) { s.Quota = kind } }

// WhenThrottled sets the function that replaces the response to a client that has exceeded
// a quota; see [Spec.Throttled].
func WhenThrottled[R kmsg.Response](instead func(R) R) Option {
	return func(s *Spec) {
		s.Throttled = func(resp kmsg.Response) kmsg.Response { return instead(resp.(R)) }
	}
}

// Outermost sets a function that wraps the handler and all of its middleware; see
// [Spec.Outermost].
func Outermost[Q kmsg.Request](around func(context.Context, Call, Q, Handler) (kmsg.Response, error)) Option {
	return func(s *Spec) {
		s.Outermost = func(ctx context.Context, call Call, req kmsg.Request, next Handler) (kmsg.Response, error) {
			return around(ctx, call, req.(Q), next)
		}
	}
}

// Unmetered exempts the API from quotas, as Kafka does for authentication requests.
func Unmetered() Option { return func(s *Spec) { s.Unmetered = true } }

// For creates a [Handler] from a typed function. The API key and the request schema come from
// the function's request type, and all type arguments are inferred:
//
//	handler.For(0, 6, handler.CloseConnection, d.describe)
//
// fn handles the versions from min to max, inclusive, and bad is the policy for a malformed
// request. The request type is one of kmsg's, or a plugin's own that follows the rules of
// [guard.SchemaOf]. For does not validate its arguments. The dispatcher validates all handlers
// together at startup and reports every error at once.
func For[T any, R kmsg.Response, P Req[T, R]](
	min, max int16, bad Policy,
	fn func(context.Context, Call, P) (R, error), opts ...Option,
) Handler {
	return New(min, max, guard.SchemaOf(P(new(T))), bad, fn, opts...)
}

// New is like [For], but for a request that needs a schema of its own, because [guard.SchemaOf]
// cannot derive one from its type. Every other handler should use For.
//
// schema describes the request body in the versions from min to max; see [guard.Body]. The
// gateway does not check that it matches the request type, so call handlertest.Conform in a test.
func New[T any, R kmsg.Response, P Req[T, R]](
	min, max int16, schema guard.Schema, bad Policy,
	fn func(context.Context, Call, P) (R, error), opts ...Option,
) Handler {
	spec := Spec{
		Range:         Range{Key: P(new(T)).Key(), Min: min, Max: max},
		AdvertisedMin: min,
		Schema:        schema,
		BadRequest:    bad,
		Origin:        nameOf(fn),
	}
	for _, opt := range opts {
		opt(&spec)
	}
	return typed[T, R, P]{spec: spec, fn: fn}
}

// typed adapts a typed function to Handler. Its Handle method asserts the request's type,
// so that handler functions do not have to.
type typed[T any, R kmsg.Response, P Req[T, R]] struct {
	spec Spec
	fn   func(context.Context, Call, P) (R, error)
}

func (h typed[T, R, P]) Spec() Spec               { return h.spec }
func (h typed[T, R, P]) NewRequest() kmsg.Request { return P(new(T)) }

func (h typed[T, R, P]) Handle(ctx context.Context, call Call, req kmsg.Request) (kmsg.Response, error) {
	resp, err := h.fn(ctx, call, req.(P))
	// A nil pointer in a non-nil interface would be mistaken for a response.
	if err != nil || reflect.ValueOf(resp).IsNil() {
		return nil, err
	}
	return resp, nil
}

// NilFunction is the [Spec.Origin] of a handler that was created with a nil function. The
// dispatcher rejects such a handler at startup.
const NilFunction = "nil function"

// nameOf returns the name of a function as it appears in stack traces.
func nameOf(fn any) string {
	v := reflect.ValueOf(fn)
	if v.IsNil() {
		return NilFunction
	}
	return runtime.FuncForPC(v.Pointer()).Name()
}
