// Command nativeclients has three native Iggy clients for topics that are shared with Kafka clients. It needs Iggy 0.10.
//
//	export IGGY_URL=iggy://USER:PASSWORD@127.0.0.1:8090
//	echo 'customer-1 paid' | go run . produce kafka orders
//	go run . consume kafka orders CONSUMER
//	go run . positions kafka orders GROUP KAFKA_TOPIC > offsets.jsonl
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/apache/iggy/foreign/go/client"
	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

var errUsage = errors.New(`usage, with Iggy's connection string in IGGY_URL:
  nativeclients produce STREAM TOPIC
  nativeclients consume STREAM TOPIC CONSUMER
  nativeclients positions STREAM TOPIC GROUP KAFKA_TOPIC`)

func main() {
	if err := run(context.Background(), os.Getenv("IGGY_URL"), os.Args[1:], os.Stdin, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, url string, args []string, in io.Reader, out io.Writer) error {
	var command func(topic) error
	switch {
	case len(args) == 3 && args[0] == "produce":
		command = func(t topic) error { return produce(ctx, t, in) }
	case len(args) == 4 && args[0] == "consume":
		command = func(t topic) error { return consume(ctx, t, args[3], out) }
	case len(args) == 5 && args[0] == "positions":
		command = func(t topic) error { return printPositions(ctx, t, args[3], args[4], out) }
	default:
		return errUsage
	}
	options, err := client.ParseConnectionString(url)
	if err != nil {
		return fmt.Errorf("IGGY_URL: %w", err)
	}
	iggy, err := client.NewIggyClient(client.WithTcp(options...))
	if err != nil {
		return err
	}
	defer iggy.Close()
	if err := iggy.Connect(ctx); err != nil {
		return err
	}
	t, err := findTopic(ctx, iggy, args[1], args[2])
	if err != nil {
		return fmt.Errorf("topic %s/%s: %w", args[1], args[2], err)
	}
	return command(t)
}

// topic is an Iggy topic, and a client that has logged in.
type topic struct {
	iggy       iggcon.Client
	stream, id iggcon.Identifier
	partitions []iggcon.PartitionContract
}

func findTopic(ctx context.Context, iggy iggcon.Client, stream, name string) (t topic, err error) {
	t.iggy = iggy
	if t.stream, err = iggcon.NewIdentifier(stream); err != nil {
		return t, err
	}
	if t.id, err = iggcon.NewIdentifier(name); err != nil {
		return t, err
	}
	details, err := iggy.GetTopic(ctx, t.stream, t.id)
	if err != nil {
		return t, err
	}
	if details == nil || len(details.Partitions) == 0 {
		return t, errors.New("it does not exist, or has no partitions")
	}
	t.partitions = details.Partitions
	return t, nil
}

// poll returns up to count messages from an offset on. It stores no offset.
func (t topic) poll(ctx context.Context, partition uint32, from uint64, count uint32) (*iggcon.PolledMessage, error) {
	options := iggcon.DefaultPollOptions()
	options.Count = count
	return t.iggy.PollMessages(ctx, t.stream, t.id, partition, iggcon.DefaultConsumer(), iggcon.OffsetPollingStrategy(from), options)
}

// nextOffset returns the offset at which a consumer continues. Iggy stores the last offset that it has processed.
func (t topic) nextOffset(ctx context.Context, consumer iggcon.Consumer, partition uint32) (uint64, error) {
	stored, err := t.iggy.GetConsumerOffset(ctx, consumer, t.stream, t.id, &partition)
	if err != nil || stored == nil {
		return 0, err
	}
	return stored.StoredOffset + 1, nil
}
