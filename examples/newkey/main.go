// Command newkey is a gateway that serves one more API: DescribeDelegationToken
// (41). The handler is defined here, outside the gateway's module, and main adds it.
// It reports that delegation tokens are disabled, as Kafka does without a secret key.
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

var tokens = fx.Module("describedelegationtoken", fx.Provide(func() handler.Out {
	schema := guard.SchemaOf(new(kmsg.DescribeDelegationTokenRequest))
	return handler.Out{Handler: handler.New(1, 3, schema, handler.CloseConnection, describe)}
}))

func describe(context.Context, handler.Call, *kmsg.DescribeDelegationTokenRequest) (*kmsg.DescribeDelegationTokenResponse, error) {
	return &kmsg.DescribeDelegationTokenResponse{ErrorCode: kerr.DelegationTokenAuthDisabled.Code}, nil
}
