package plugin

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/requests/errorresponse"
)

// ErrorResponse returns a response that fails a whole request of any API, for middleware that does
// not call next. R is the middleware's response type, or kmsg.Response in [AroundAll].
//
// The error goes where clients look for it: at the top level of the response, or on each partition,
// group or other entry of the request, whose name or ID the response echoes. The message is sent if
// it is not empty and the response has a field for it. A Produce request with acks=0 gets no response,
// so to fail one visibly, return a handler.Refusal instead.
//
// Some requests leave no place for an error, such as Metadata or ShareFetch without a list of topics.
// ErrorResponse then returns a handler.Refusal, which closes the connection. A Metadata response also
// has the brokers, as the handler lists them without the changes of later plugins.
func ErrorResponse[R kmsg.Response](ctx context.Context, call handler.Call, req kmsg.Request, code *kerr.Error, message string) (R, error) {
	fail := errorresponse.For
	if call.Served != nil && call.Served.Spec().Fail != nil {
		fail = call.Served.Spec().Fail
	}
	f := handler.Failure{Code: code.Code}
	if message != "" {
		f.Message = &message
	}
	resp, err := fail(ctx, call, req, f)
	typed, ok := resp.(R)
	if err == nil && !ok {
		err = fmt.Errorf("the response to a %T is not a %T", req, typed)
	}
	return typed, err
}
