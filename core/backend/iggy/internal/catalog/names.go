package catalog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/topicname"
)

// MaxName is the longest name of an Iggy stream or topic, in bytes.
const MaxName = 255

// Names says where each Kafka topic is in Iggy. That is the default stream, under the
// same name, unless the topic map says otherwise.
type Names struct {
	stream  string
	toIggy  map[string]driver.Topic
	toKafka map[driver.Topic]string
}

// ParseNames parses a topic map of comma-separated name=stream/topic entries. A stream's
// name ends at the first slash. The error has one line for each invalid entry.
func ParseNames(stream, internalStream, topicMap string) (Names, error) {
	n := Names{stream: stream, toIggy: map[string]driver.Topic{}, toKafka: map[driver.Topic]string{}}
	var errs []error
	for entry := range strings.SplitSeq(topicMap, ",") {
		if entry = strings.TrimSpace(entry); entry != "" {
			errs = append(errs, n.add(entry, internalStream))
		}
	}
	return n, errors.Join(errs...)
}

func (n Names) add(entry, internalStream string) error {
	name, target, found := strings.Cut(entry, "=")
	stream, topic, slash := strings.Cut(target, "/")
	name, stream, topic = strings.TrimSpace(name), strings.TrimSpace(stream), strings.TrimSpace(topic)
	at := driver.Topic{Stream: stream, Name: topic}
	switch {
	case !found || !slash || stream == "" || topic == "":
		return fmt.Errorf("%q is not an entry; write name=stream/topic", entry)
	case topicname.Check(name) != nil:
		return fmt.Errorf("%q: no Kafka topic can be named %q: use 1 to %d of A-Z a-z 0-9 . _ -", entry, name, topicname.MaxLength)
	case len(stream) > MaxName || len(topic) > MaxName:
		return fmt.Errorf("%q: names in Iggy have at most %d bytes", entry, MaxName)
	case stream == internalStream:
		return fmt.Errorf("%q: stream %q is iggy.internal_stream, which is the gateway's own", entry, stream)
	case n.toIggy[name] != (driver.Topic{}):
		return fmt.Errorf("%q: topic %q has an entry already", entry, name)
	case n.toKafka[at] != "":
		return fmt.Errorf("%q: topic %q points there already", entry, n.toKafka[at])
	}
	n.toIggy[name], n.toKafka[at] = at, name
	return nil
}

// Mapped reports whether the topic map has entries.
func (n Names) Mapped() bool { return len(n.toIggy) > 0 }

// Locate returns where a Kafka topic is, or would be created.
func (n Names) Locate(name string) driver.Topic {
	if at, ok := n.toIggy[name]; ok {
		return at
	}
	return driver.Topic{Stream: n.stream, Name: name}
}

// errNotMapped is for a topic outside the default stream that the map does not name.
var errNotMapped = errors.New("not in iggy.topic_map")

// KafkaName returns the Kafka name of an Iggy topic, or why it has none.
func (n Names) KafkaName(at driver.Topic) (string, error) {
	if name, ok := n.toKafka[at]; ok {
		return name, nil
	}
	if at.Stream != n.stream {
		return "", errNotMapped
	}
	if err := topicname.Check(at.Name); err != nil {
		return "", errors.New("the name is not a valid Kafka topic name; assign one in iggy.topic_map")
	}
	if other, ok := n.toIggy[at.Name]; ok {
		return "", fmt.Errorf("iggy.topic_map maps this name to topic %q of stream %q", other.Name, other.Stream)
	}
	return at.Name, nil
}

// Streams returns the sorted names of the streams that hold Kafka topics.
func (n Names) Streams() []string {
	all := map[string]bool{n.stream: true}
	for at := range n.toKafka {
		all[at.Stream] = true
	}
	return slices.Sorted(maps.Keys(all))
}
