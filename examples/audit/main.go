// Command audit is a gateway that logs who describes consumer groups. It replaces
// the DescribeGroups handler with one that wraps the original.
package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

func main() { app.Main(gateway.Plugins(), audit) }

var audit = plugin.New("audit", func(log *zap.Logger) handler.Replacement {
	return handler.Replace(kmsg.DescribeGroups, func(original handler.Handler) handler.Handler {
		return audited{original, log}
	})
})

// audited logs each request before the original handler handles it.
type audited struct {
	handler.Handler
	log *zap.Logger
}

func (a audited) Handle(ctx context.Context, call handler.Call, req kmsg.Request) (kmsg.Response, error) {
	a.log.Warn("groups described", zap.String("client", call.ClientID), zap.String("host", call.Host),
		zap.Strings("groups", req.(*kmsg.DescribeGroupsRequest).Groups))
	return a.Handler.Handle(ctx, call, req)
}
