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

// Names translates between Kafka topic names and Iggy's streams and topics, following the setting iggy.topic_map. An
// exact entry of that map decides first, and then an entry with a pattern. Any other topic is in the default stream,
// under its Kafka name. No two Kafka topics are ever the same Iggy topic.
type Names struct {
	stream, internalStream string
	toIggy                 map[string]driver.Topic // the exact entries
	toKafka                map[driver.Topic]string // the exact entries, reversed
	rules                  []rule                  // no two match the same Kafka name, or the same Iggy topic
}

// rule is an entry of the topic map that has patterns, such as shop.*=shop/*.
type rule struct {
	name   pattern
	stream string
	topic  pattern
}

func (r rule) String() string {
	return entryText(r.name.fill(wildcard), driver.Topic{Stream: r.stream, Name: r.topic.fill(wildcard)})
}

func entryText(name string, at driver.Topic) string { return name + "=" + at.Stream + "/" + at.Name }

// ParseNames parses a topic map of comma-separated name=stream/topic entries. A stream's
// name ends at the first slash. The error has one line for each invalid entry.
func ParseNames(stream, internalStream, topicMap string) (Names, error) {
	n := Names{stream: stream, internalStream: internalStream, toIggy: map[string]driver.Topic{}, toKafka: map[driver.Topic]string{}}
	var errs []error
	for entry := range strings.SplitSeq(topicMap, ",") {
		if entry = strings.TrimSpace(entry); entry != "" {
			errs = append(errs, n.parse(entry))
		}
	}
	return n, errors.Join(errs...)
}

func (n *Names) parse(entry string) error {
	name, target, found := strings.Cut(entry, "=")
	stream, topic, slash := strings.Cut(target, "/")
	name, at := strings.TrimSpace(name), driver.Topic{Stream: strings.TrimSpace(stream), Name: strings.TrimSpace(topic)}
	if !found || !slash || at.Stream == "" || at.Name == "" {
		return fmt.Errorf("%q is not an entry; write name=stream/topic", entry)
	}
	add := n.Add
	if strings.Contains(name, wildcard) { // otherwise an asterisk is part of a name in Iggy
		add = n.addRule
	}
	if err := add(name, at); err != nil {
		return fmt.Errorf("%q: %w", entry, err)
	}
	return nil
}

// Add adds an exact entry.
func (n *Names) Add(name string, at driver.Topic) error {
	switch err := n.checkTarget(at); {
	case topicname.Check(name) != nil:
		return invalidName(name)
	case err != nil:
		return err
	case n.toIggy[name] != (driver.Topic{}):
		return fmt.Errorf("topic %q has an entry already", name)
	case n.toKafka[at] != "":
		return fmt.Errorf("topic %q points there already", n.toKafka[at])
	}
	n.toIggy[name], n.toKafka[at] = at, name
	return nil
}

func (n *Names) addRule(name string, at driver.Topic) error {
	names, oneInName := parsePattern(name)
	topics, oneInTopic := parsePattern(at.Name)
	switch err := n.checkTarget(at); {
	case !oneInName || !oneInTopic || strings.Contains(at.Stream, wildcard):
		return errors.New("a pattern needs one * in the name, one in the topic and none in the stream, as in shop.*=shop/*")
	case topicname.Check(names.fill("x")) != nil:
		return invalidName(name)
	case err != nil:
		return err
	}
	for _, other := range n.rules {
		if example, ok := names.overlap(other.name); ok {
			return fmt.Errorf("is ambiguous: %q also matches Kafka topics such as %q; use prefixes of which neither begins with the other", other, example)
		}
		if example, ok := topics.overlap(other.topic); ok && at.Stream == other.stream {
			return fmt.Errorf("is ambiguous: %q also matches Iggy topics such as %q; an Iggy topic can have only one Kafka name", other, example)
		}
	}
	n.rules = append(n.rules, rule{names, at.Stream, topics})
	return nil
}

// checkTarget returns an error if no Kafka topic can be stored at this place in Iggy.
func (n Names) checkTarget(at driver.Topic) error {
	switch {
	case len(at.Stream) > MaxName || len(at.Name) > MaxName:
		return fmt.Errorf("names in Iggy have at most %d bytes", MaxName)
	case IsBaseStream(at.Stream):
		return fmt.Errorf("stream %q has a name that the gateway keeps for rewritten topics", at.Stream)
	case at.Stream == n.internalStream:
		return fmt.Errorf("stream %q is iggy.internal_stream, which is the gateway's own", at.Stream)
	}
	return nil
}

func invalidName(name string) error {
	return fmt.Errorf("no Kafka topic can be named %q: use 1 to %d of A-Z a-z 0-9 . _ -", name, topicname.MaxLength)
}

// DefaultStream returns the stream of the topics that the map does not cover.
func (n Names) DefaultStream() string { return n.stream }

// Mapped reports whether the topic map has entries.
func (n Names) Mapped() bool { return len(n.toIggy)+len(n.rules) > 0 }

// Locate returns where a Kafka topic is, or would be created.
func (n Names) Locate(name string) driver.Topic {
	if at, ok := n.toIggy[name]; ok {
		return at
	}
	for _, r := range n.rules {
		if part, ok := r.name.match(name); ok {
			return driver.Topic{Stream: r.stream, Name: r.topic.fill(part)}
		}
	}
	return driver.Topic{Stream: n.stream, Name: name}
}

// CheckNew returns an error if a Kafka topic of this name cannot be created, because its place in Iggy has another
// Kafka name or is not allowed.
func (n Names) CheckNew(name string) error {
	at := n.Locate(name)
	if other, _ := n.nameFor(at); other != name {
		return fmt.Errorf("topic %q of stream %q has the Kafka name %q", at.Name, at.Stream, other)
	}
	return n.checkTarget(at)
}

// ErrNotMapped is for a topic outside the default stream that the map does not cover.
var ErrNotMapped = errors.New("not in iggy.topic_map")

// KafkaName returns the Kafka name of an Iggy topic, or why it has none.
func (n Names) KafkaName(at driver.Topic) (string, error) {
	name, ok := n.nameFor(at)
	if !ok {
		return "", ErrNotMapped
	}
	if topicname.Check(name) != nil {
		return "", errors.New("the name is not a valid Kafka topic name; assign one in iggy.topic_map")
	}
	if other := n.Locate(name); other != at {
		return "", fmt.Errorf("iggy.topic_map maps this name to topic %q of stream %q", other.Name, other.Stream)
	}
	return name, nil
}

// nameFor is the reverse of Locate. It does not check the result, which may be an invalid Kafka name, or one that
// Locate maps elsewhere.
func (n Names) nameFor(at driver.Topic) (string, bool) {
	if name, ok := n.toKafka[at]; ok {
		return name, true
	}
	for _, r := range n.rules {
		if part, ok := r.topic.match(at.Name); ok && at.Stream == r.stream {
			return r.name.fill(part), true
		}
	}
	return at.Name, at.Stream == n.stream
}

// Streams returns the sorted names of the streams that hold Kafka topics.
func (n Names) Streams() []string {
	all := map[string]bool{n.stream: true}
	for at := range n.toKafka {
		all[at.Stream] = true
	}
	for _, r := range n.rules {
		all[r.stream] = true
	}
	return slices.Sorted(maps.Keys(all))
}

// Unmatched returns the entries of the topic map that match none of the given Iggy topics, sorted.
func (n Names) Unmatched(topics []driver.Topic) (entries []string) {
	for name, at := range n.toIggy {
		if !slices.Contains(topics, at) {
			entries = append(entries, entryText(name, at))
		}
	}
	for _, r := range n.rules {
		if !slices.ContainsFunc(topics, func(at driver.Topic) bool { _, ok := r.topic.match(at.Name); return ok && at.Stream == r.stream }) {
			entries = append(entries, r.String())
		}
	}
	slices.Sort(entries)
	return entries
}
