package codec

import (
	"math"
	"slices"
	"strings"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// GetStream asks for a stream. The response is empty if there is none.
func GetStream(name string) Request { return read(codeGetStream, newWriter().id(name)) }

// CreateStream creates a stream. Its payload is that of GetStream.
func CreateStream(name string) Request { return write(opCreateStream, newWriter().name(name)) }

// StreamKeySize is the length of a stream's encryption key.
const StreamKeySize = 32

// CreateEncryptedStream is CreateStream with a key, for server 0.10.
func CreateEncryptedStream(name string, key [StreamKeySize]byte) Request {
	return write(opCreateStream, append(newWriter().name(name), Options(nil).with(optionKey, kindRaw, key[:])...))
}

// DecodeStream decodes a stream, without its topics.
func DecodeStream(body []byte) (iggcon.Stream, error) {
	r := reader{rest: body}
	s := r.stream()
	return s, r.err
}

func (r *reader) stream() iggcon.Stream {
	return iggcon.Stream{Id: r.u32(), CreatedAt: r.u64(), TopicsCount: r.u32(), SizeBytes: r.u64(), MessagesCount: r.u64(), Name: r.name()}
}

// DecodeStreamEncrypted reports whether a stream of server 0.10 has a key.
func DecodeStreamEncrypted(body []byte) (encrypted bool, _ error) {
	r := reader{rest: body}
	r.stream()
	for range 2 { // the explicit options, and the derived ones
		block := reader{rest: r.bytes32()}
		for block.more() {
			if key, _, value := block.entry(); string(key) == optionKeySource {
				encrypted = encrypted || !strings.EqualFold(string(value), "none")
			}
		}
		if block.err != nil {
			r.fail("stream options are cut off")
		}
	}
	return encrypted, r.err
}

// DeleteStream deletes a stream with its topics.
func DeleteStream(name string) Request { return write(opDeleteStream, newWriter().id(name)) }

// GetStreams lists the streams.
func GetStreams() Request { return read(codeGetStreams, newWriter()) }

// DecodeStreamNames decodes the list.
func (d Dialect) DecodeStreamNames(body []byte) ([]string, error) {
	r := reader{rest: body}
	var names []string
	for r.more() {
		r.take(4 + 8 + 4 + 8 + 8) // id, creation time, topics, size, messages
		names = append(names, r.name())
		r.bytes32() // options
		if d == V010 {
			r.bytes32() // their defaults
		}
	}
	return names, r.err
}

// Topic is a topic as the server describes it.
type Topic struct {
	iggcon.Topic
	Storage Storage
	// Partitions is nil in a list of topics.
	Partitions []iggcon.PartitionContract
	// Incarnations and ReplicaSets have an element for each of Partitions, since server 0.10.
	Incarnations []uint64
	ReplicaSets  []ReplicaSet
}

// ReplicaSet has the nodes that store a partition, and those of them that its primary has last reported in sync. Each is
// a Member.Replica.
type ReplicaSet struct{ Members, InSync []uint8 }

// GetTopics lists the topics of a stream. A missing stream has none.
func GetTopics(stream string) Request { return read(codeGetTopics, newWriter().id(stream)) }

// DecodeTopics decodes the list.
func (d Dialect) DecodeTopics(body []byte) ([]Topic, error) {
	const minTopic = 33 + 4 + 4
	r := reader{rest: body}
	topics := make([]Topic, r.count(r.u32(), minTopic))
	for i := range topics {
		topics[i] = r.topic(d)
	}
	return topics, r.err
}

// GetTopic asks for a topic. The response is empty if there is none.
func GetTopic(stream, topic string) Request {
	return read(codeGetTopic, newWriter().id(stream).id(topic))
}

// DecodeTopic decodes a topic and its partitions.
func (d Dialect) DecodeTopic(body []byte) (Topic, error) {
	const partitionSize = 40
	r := reader{rest: body}
	t := r.topic(d)
	t.Partitions = make([]iggcon.PartitionContract, r.count(t.PartitionsCount, partitionSize))
	for i := range t.Partitions {
		t.Partitions[i] = r.partition()
		if d == V010 {
			t.Incarnations = append(t.Incarnations, r.context().Incarnation)
			t.ReplicaSets = append(t.ReplicaSets, ReplicaSet{Members: r.nodeList(), InSync: r.nodeList()})
		}
	}
	return t, r.err
}

func (r *reader) nodeList() []uint8 { return slices.Clone(r.take(uint64(r.u8()))) }

func (r *reader) partition() iggcon.PartitionContract {
	return iggcon.PartitionContract{
		Id: r.u32(), CreatedAt: r.u64(), SegmentsCount: r.u32(), CurrentOffset: r.u64(), SizeBytes: r.u64(), MessagesCount: r.u64(),
	}
}

func (r *reader) topic(d Dialect) Topic {
	t := Topic{Topic: iggcon.Topic{Id: r.u32(), CreatedAt: r.u64(), PartitionsCount: r.u32()}}
	if d == V010 { // unless the options say otherwise
		t.MessageExpiry, t.CompressionAlgorithm, t.MaxTopicSize = iggcon.IggyExpiryNeverExpire, uint8(iggcon.CompressionAlgorithmNone), math.MaxUint64
	} else {
		t.MessageExpiry, t.CompressionAlgorithm, t.MaxTopicSize = iggcon.Duration(r.u64()), r.u8(), r.u64()
	}
	t.Size, t.MessagesCount, t.Name = r.u64(), r.u64(), r.name()
	explicit, defaults := r.bytes32(), r.bytes32()
	r.topicOptions(&t, defaults, d)
	r.topicOptions(&t, explicit, d)
	return t
}

// CreateTopic creates a topic. Its payload is that of GetTopic.
func CreateTopic(stream, topic string, partitions uint32, options Options) Request {
	return write(opCreateTopic, append(newWriter().id(stream).u32(partitions).name(topic), options...))
}

// UpdateTopic changes the given options, and keeps the name and all other options.
func (d Dialect) UpdateTopic(stream, topic string, options Options) Request {
	if d == V010 {
		const keysToReset = 0
		return write(opUpdateResource, append(newWriter().u8(topicScope).id(stream).id(topic).u8(keysToReset), options...))
	}
	return write(opUpdateTopic, append(newWriter().id(stream).id(topic).name(topic), options...))
}

// RenameTopic changes the name of a topic of server 0.9, and keeps its options.
func RenameTopic(stream, from, to string) Request {
	return write(opUpdateTopic, newWriter().id(stream).id(from).name(to))
}

// PurgeTopic empties a topic of server 0.9.
func PurgeTopic(stream, topic string) Request {
	return write(opPurgeTopic, newWriter().id(stream).id(topic))
}

// DeletePartitions deletes the last partitions of a topic.
func DeletePartitions(stream, topic string, count uint32) Request {
	return write(opDeletePartitions, newWriter().id(stream).id(topic).u32(count))
}

// DeleteTopic deletes a topic.
func DeleteTopic(stream, topic string) Request {
	return write(opDeleteTopic, newWriter().id(stream).id(topic))
}

// CreatePartitions adds partitions to a topic.
func CreatePartitions(stream, topic string, count uint32) Request {
	return write(opCreatePartitions, newWriter().id(stream).id(topic).u32(count))
}

// DeleteSegments deletes up to count of a partition's oldest sealed segments.
func DeleteSegments(stream, topic string, partition, count uint32) Request {
	return write(opDeleteSegments, newWriter().id(stream).id(topic).u32(partition).u32(count))
}
