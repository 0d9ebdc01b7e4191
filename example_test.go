package gateway_test

import (
	"context"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/plugin"
)

// This example runs a gateway inside a program, and sends a record through it. A binary that is
// only a gateway needs one line instead: app.Main(gateway.Plugins()).
func Example() {
	config := app.DefaultConfig()
	config.Server.Listen = "127.0.0.1:0" // any free port
	config.Admin.Listen = ""
	config.Storage.Backend = "memory"

	ctx := context.Background()
	var listener *server.Server
	gw := fx.New(app.Options(config, zap.NewNop()), gateway.Plugins(), fx.Populate(&listener))
	if err := gw.Start(ctx); err != nil {
		log.Fatal(err)
	}
	defer gw.Stop(ctx)

	client, err := kgo.NewClient(kgo.SeedBrokers(listener.Addr().String()), kgo.AllowAutoTopicCreation())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "greetings", Value: []byte("hello")}).FirstErr(); err != nil {
		log.Fatal(err)
	}
	client.AddConsumeTopics("greetings")
	for _, r := range client.PollFetches(ctx).Records() {
		fmt.Printf("%s at offset %d: %s\n", r.Topic, r.Offset, r.Value)
	}
	// Output: greetings at offset 0: hello
}

// This plugin adds DescribeDelegationToken, which the standard gateway does not serve. A binary
// would call app.Main(gateway.Plugins(), tokens). The function connect starts a gateway as the
// package's first example does.
func Example_addHandler() {
	type (
		request  = kmsg.DescribeDelegationTokenRequest
		response = kmsg.DescribeDelegationTokenResponse
	)
	describe := func(context.Context, handler.Call, *request) (*response, error) {
		return &response{ErrorCode: kerr.DelegationTokenAuthDisabled.Code}, nil
	}
	tokens := plugin.New("tokens", handler.Out{
		Handler: handler.For(1, 3, handler.CloseConnection, describe),
	})

	client, stop := connect(inMemory(), gateway.Plugins(), tokens)
	defer stop()
	resp, err := new(request).RequestWith(context.Background(), client)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(kerr.TypedErrorForCode(resp.ErrorCode).Message)
	// Output: DELEGATION_TOKEN_AUTH_DISABLED
}

// This gateway has a scripted group coordinator, so a test can send a client any response. With a
// *testing.T, gatewaytest.Start(t, gatewaytest.Coordinator(fake)) composes it in one call. The
// function connect starts a gateway as the package's first example does.
func Example_coordinator() {
	fake := &coordinatortest.Fake{
		HeartbeatFunc: func(_ context.Context, r coordinator.HeartbeatRequest) coordinator.Code {
			fmt.Println("heartbeat of", r.MemberID, "in", r.Group)
			return coordinator.RebalanceInProgress
		},
	}

	client, stop := connect(inMemory(), gateway.Core(), gateway.Handlers(), coordinatortest.Module(fake), gateway.Backend())
	defer stop()
	heartbeat := kmsg.HeartbeatRequest{Group: "billing", MemberID: "worker-1"}
	resp, err := heartbeat.RequestWith(context.Background(), client)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(kerr.TypedErrorForCode(resp.ErrorCode).Message)
	// Output:
	// heartbeat of worker-1 in billing
	// REBALANCE_IN_PROGRESS
}

// connect starts a gateway as [Example] does, and returns a client of it.
func connect(config app.Config, modules ...fx.Option) (client *kgo.Client, stop func()) {
	var listener *server.Server
	gw := fx.New(app.Options(config, zap.NewNop()), fx.Options(modules...), fx.Populate(&listener))
	if err := gw.Start(context.Background()); err != nil {
		log.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(listener.Addr().String()), kgo.AllowAutoTopicCreation())
	if err != nil {
		log.Fatal(err)
	}
	return client, func() {
		client.Close()
		if err := gw.Stop(context.Background()); err != nil {
			log.Fatal(err)
		}
	}
}
