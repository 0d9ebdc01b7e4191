// Command middleware is a gateway with two plugins around DescribeGroups. One logs who
// describes groups, and the other hides the addresses of group members.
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

func main() { app.Main(gateway.Plugins(), audit, redact) }

type (
	request  = *kmsg.DescribeGroupsRequest
	response = *kmsg.DescribeGroupsResponse
)

var audit = plugin.New("audit", func(log *zap.Logger) plugin.Middleware {
	return plugin.Around(func(ctx context.Context, call handler.Call, req request, next plugin.Next[response]) (response, error) {
		log.Info("describing groups", zap.Stringer("principal", call.Principal), zap.String("client", call.ClientID), zap.Strings("groups", req.Groups))
		return next(ctx)
	})
})

var redact = plugin.New("redact", plugin.Around(hideHosts))

func hideHosts(ctx context.Context, _ handler.Call, _ request, next plugin.Next[response]) (response, error) {
	resp, err := next(ctx)
	if err != nil {
		return nil, err
	}
	for _, group := range resp.Groups {
		for i := range group.Members {
			group.Members[i].ClientHost = "hidden"
		}
	}
	return resp, nil
}
