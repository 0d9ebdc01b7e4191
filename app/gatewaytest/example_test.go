package gatewaytest_test

import (
	"context"
	"fmt"
	"log"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/gatewaytest"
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
