package codec

import iggcon "github.com/apache/iggy/foreign/go/contracts"

// GetStream asks for a stream. The response is empty if there is none.
func GetStream(name string) Request { return read(codeGetStream, newWriter().id(name)) }

// CreateStream creates a stream. Its payload is that of GetStream.
func CreateStream(name string) Request { return write(opCreateStream, newWriter().name(name)) }

// DecodeStream decodes a stream, without its topics.
func DecodeStream(body []byte) (iggcon.Stream, error) {
	r := reader{rest: body}
	s := iggcon.Stream{Id: r.u32(), CreatedAt: r.u64(), TopicsCount: r.u32(), SizeBytes: r.u64(), MessagesCount: r.u64(), Name: r.name()}
	return s, r.err
}

// Topic is a topic as the server describes it.
type Topic struct {
	iggcon.Topic
	Storage Storage
	// Partitions is nil in a list of topics.
	Partitions []iggcon.PartitionContract
}

// GetTopics lists the topics of a stream. A missing stream has none.
func GetTopics(stream string) Request { return read(codeGetTopics, newWriter().id(stream)) }

// DecodeTopics decodes the list.
func DecodeTopics(body []byte) ([]Topic, error) {
	const minTopic = 50 + 4 + 4
	r := reader{rest: body}
	topics := make([]Topic, r.count(r.u32(), minTopic))
	for i := range topics {
		topics[i] = r.topic()
	}
	return topics, r.err
}

// GetTopic asks for a topic. The response is empty if there is none.
func GetTopic(stream, topic string) Request {
	return read(codeGetTopic, newWriter().id(stream).id(topic))
}

// DecodeTopic decodes a topic and its partitions.
func DecodeTopic(body []byte) (Topic, error) {
	const partitionSize = 40
	r := reader{rest: body}
	t := r.topic()
	t.Partitions = make([]iggcon.PartitionContract, r.count(t.PartitionsCount, partitionSize))
	for i := range t.Partitions {
		t.Partitions[i] = iggcon.PartitionContract{
			Id: r.u32(), CreatedAt: r.u64(), SegmentsCount: r.u32(), CurrentOffset: r.u64(), SizeBytes: r.u64(), MessagesCount: r.u64(),
		}
	}
	return t, r.err
}

func (r *reader) topic() Topic {
	t := Topic{Topic: iggcon.Topic{
		Id: r.u32(), CreatedAt: r.u64(), PartitionsCount: r.u32(), MessageExpiry: iggcon.Duration(r.u64()),
		CompressionAlgorithm: r.u8(), MaxTopicSize: r.u64(), Size: r.u64(), MessagesCount: r.u64(), Name: r.name(),
	}}
	r.storage(&t.Storage) // the options that the creator set
	r.storage(&t.Storage) // the defaults for all others
	return t
}

// CreateTopic creates a topic. Its payload is that of GetTopic.
func CreateTopic(stream, topic string, partitions uint32, options Options) Request {
	return write(opCreateTopic, append(newWriter().id(stream).u32(partitions).name(topic), options...))
}

// UpdateTopic changes the given options, and keeps the name and all other options.
func UpdateTopic(stream, topic string, options Options) Request {
	return write(opUpdateTopic, append(newWriter().id(stream).id(topic).name(topic), options...))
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
