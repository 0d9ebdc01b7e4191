package plugin_test

import (
	"bytes"
	"context"
	"fmt"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

// This filter rejects orders without a key, and trims the values of the others. A program runs it with
//
//	app.Main(gateway.Plugins(), plugin.New("orders", filter))
//
// A unit test needs no gateway, and calls the function as this example does.
func Example() {
	filter := plugin.Filter{
		Topics: []string{"orders*"},
		Produce: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
			if r.Key == nil {
				return plugin.Reject("a record of %s needs a key", r.Topic)
			}
			r.Value = bytes.TrimRight(r.Value, "\n")
			return nil
		},
	}

	for _, key := range [][]byte{[]byte("order-1"), nil} {
		r := plugin.Record{Topic: "orders", Key: key, Value: []byte("two apples\n")}
		if err := filter.Produce(context.Background(), handler.Call{}, &r); err != nil {
			fmt.Println("rejected:", err)
			continue
		}
		fmt.Printf("passed: %q\n", r.Value)
	}
	// Output:
	// passed: "two apples"
	// rejected: a record of orders needs a key
}
