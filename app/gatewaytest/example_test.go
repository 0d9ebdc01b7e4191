package gatewaytest_test

import (
	"context"
	"fmt"
	"log"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/durable"
)

func Example() {
	t := new(exampleT) // in a test, this is your *testing.T
	defer t.end()

	addr := gatewaytest.Start(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatalf("connect: %v", err)
	}
	defer client.Close()
	stored, err := client.ProduceSync(context.Background(), &kgo.Record{Topic: "orders", Value: []byte("hello")}).First()
	if err != nil {
		t.Fatalf("produce: %v", err)
	}
	fmt.Println("stored in", stored.Topic, "at offset", stored.Offset)
	// Output: stored in orders at offset 0
}

// This test runs a gateway with a real durable coordinator, which saves its groups in memory.
func ExampleCoordinator() {
	t := new(exampleT) // in a test, this is your *testing.T
	defer t.end()
	ctx := context.Background()

	cfg := coordinator.DefaultConfig()
	cfg.InitialRebalanceDelay = 0 // by default, a new group waits three seconds for more members
	groups := durable.New(cfg, new(coordinatortest.Ledger), zap.NewNop())
	if err := groups.Start(ctx); err != nil { // without this, clients would wait for ever
		t.Fatalf("start the coordinator: %v", err)
	}
	t.Cleanup(func() { _ = groups.Stop(ctx) }) // cleanups run in reverse, so the gateway stops first
	addr := gatewaytest.Start(t, gatewaytest.Coordinator(groups))

	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatalf("connect: %v", err)
	}
	defer client.Close()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("hello")}).FirstErr(); err != nil {
		t.Fatalf("produce: %v", err)
	}
	for _, r := range client.PollFetches(ctx).Records() {
		fmt.Println("consumed", string(r.Value))
	}
	listed, err := kadm.NewClient(client).ListGroups(ctx)
	if err != nil {
		t.Fatalf("list the groups: %v", err)
	}
	fmt.Println("billing is", listed["billing"].State)
	// Output:
	// consumed hello
	// billing is Stable
}

// exampleT has the methods of testing.TB that Start uses, because Go gives an example no *testing.T.
type exampleT struct {
	testing.TB
	cleanups []func()
}

func (*exampleT) Helper()                           {}
func (*exampleT) Logf(format string, args ...any)   { log.Printf(format, args...) }
func (*exampleT) Errorf(format string, args ...any) { log.Panicf(format, args...) }
func (*exampleT) Fatalf(format string, args ...any) { log.Panicf(format, args...) }
func (t *exampleT) Cleanup(f func())                { t.cleanups = append(t.cleanups, f) }

func (t *exampleT) end() {
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
}
