package gateway_test

import (
	"context"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

// renamed embeds the standard handler, and so keeps its versions, its request schema and its ACL checks.
type renamed struct{ handler.Handler }

func (r renamed) Handle(ctx context.Context, call handler.Call, req kmsg.Request) (kmsg.Response, error) {
	resp, err := r.Handler.Handle(ctx, call, req)
	if err == nil {
		resp.(*kmsg.DescribeClusterResponse).ClusterID = "staging"
	}
	return resp, err
}

// This plugin replaces the handler of DescribeCluster with one that changes the standard response.
// The function connect starts a gateway as the package's first example does.
func Example_replaceHandler() {
	rename := plugin.New("rename", handler.Replace(kmsg.DescribeCluster, func(original handler.Handler) handler.Handler {
		return renamed{original}
	}))

	client, stop := connect(inMemory(), gateway.Plugins(), rename)
	defer stop()
	resp, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(context.Background(), client)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(resp.ClusterID, "has", len(resp.Brokers), "broker")
	// Output: staging has 1 broker
}
