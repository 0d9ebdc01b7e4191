// Command newkey is a gateway that serves one more API: DescribeDelegationToken
// (41). The handler is defined here, outside the gateway's module, and main adds it.
package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
)

func main() { app.Main(gateway.Plugins(), tokens) }

// schema describes the request at every version.
var schema = guard.SchemaOf(new(kmsg.DescribeDelegationTokenRequest))

var badRequest = handler.InvalidRequest(func(r *kmsg.DescribeDelegationTokenResponse, code int16) { r.ErrorCode = code })

var tokens = fx.Module("describedelegationtoken", fx.Provide(func() handler.Out {
	return handler.Out{Handler: handler.New(1, 3, schema, badRequest, describe)}
}))

// describe reports that delegation tokens are disabled, as Kafka does without a secret key.
func describe(context.Context, handler.Call, *kmsg.DescribeDelegationTokenRequest) (*kmsg.DescribeDelegationTokenResponse, error) {
	resp := kmsg.NewPtrDescribeDelegationTokenResponse()
	resp.ErrorCode = kerr.DelegationTokenAuthDisabled.Code
	return resp, nil
}
