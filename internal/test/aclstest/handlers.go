package aclstest

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/security"
)

// Scenarios runs the datadriven test files in testdata against the handler that newHandler returns
// for an empty ACL store. The files can create and print ACLs; see [Commands].
func Scenarios(t *testing.T, newHandler func(security.ACLs) handler.Handler) {
	t.Helper()
	handlertest.Scenarios(t, "testdata", func(t *testing.T) handlertest.Env {
		l := Open(t)
		return handlertest.Env{Handler: newHandler(l), Commands: Commands(l)}
	})
}

// Result is a handler's outcome for one item of a request.
type Result struct {
	Code    int16
	Message *string
}

// Errors checks a handler's error responses at every version, without an ACL store and with stores
// that fail. request must return a request with two items, such as two ACLs to create. The response
// must round-trip through its version's encoding; results extracts the outcome of each item.
func Errors(t *testing.T, newHandler func(security.ACLs) handler.Handler, request func(version int16) kmsg.Request, results func(kmsg.Response) []Result) {
	t.Helper()
	for _, c := range []struct {
		acls security.ACLs
		want Result
	}{
		{nil, Result{kerr.SecurityDisabled.Code, kmsg.StringPtr("No Authorizer is configured.")}},
		{Failing{Err: backend.ErrUnavailable}, Result{kerr.NotController.Code, nil}},
		{Failing{Err: security.Refuse(kerr.PolicyViolation, "full")}, Result{kerr.PolicyViolation.Code, kmsg.StringPtr("full")}},
		{Failing{Err: security.Refuse(kerr.InvalidRequest, "no")}, Result{kerr.InvalidRequest.Code, kmsg.StringPtr("no")}},
	} {
		h := newHandler(c.acls)
		for v := h.Spec().Min; v <= h.Spec().Max; v++ {
			resp, err := h.Handle(t.Context(), handler.Call{MaxFrame: 1 << 20}, request(v))
			require.NoErrorf(t, err, "v%d", v)
			decoded, err := handlertest.RoundTrip(resp, v)
			require.NoErrorf(t, err, "v%d", v)
			require.Equalf(t, []Result{c.want, c.want}, results(decoded), "v%d", v)
		}
	}
}
