// Command newkey is a gateway that serves one more API: DescribeDelegationToken
// (41). The handler is defined here, outside the gateway's module, and main adds it.
// It reports that delegation tokens are disabled, as Kafka does without a secret key.
package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

func main() { app.Main(gateway.Plugins(), tokens) }

var tokens = plugin.New("tokens", func() handler.Out {
	malformed := handler.InvalidRequest(func(r *kmsg.DescribeDelegationTokenResponse, code int16) { r.ErrorCode = code })
	return handler.Out{Handler: handler.For(1, 3, malformed, describe)}
})

func describe(context.Context, handler.Call, *kmsg.DescribeDelegationTokenRequest) (*kmsg.DescribeDelegationTokenResponse, error) {
	return &kmsg.DescribeDelegationTokenResponse{ErrorCode: kerr.DelegationTokenAuthDisabled.Code}, nil
}
