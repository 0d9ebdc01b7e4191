package gateway_test

import (
	"context"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/plugin"
)

var scratch = plugin.New("scratch", func(p embedded.Params) chosen.Out {
	open := func() (backend.Backend, error) { return embedded.ProvideInMemory(p), nil }
	return chosen.Out{Candidate: chosen.Candidate{Name: "scratch", Make: open}}
})

// This plugin adds a backend that storage.backend can select. The function connect starts a gateway
// as the package's first example does.
func Example_backend() {
	config := inMemory()
	config.Storage.Backend = "scratch"
	client, stop := connect(config, gateway.Plugins(), scratch)
	defer stop()
	stored, err := client.ProduceSync(context.Background(), &kgo.Record{Topic: "notes"}).First()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("stored at offset", stored.Offset)
	// Output: stored at offset 0
}
