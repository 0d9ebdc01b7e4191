package sdktest

import (
	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/internal/test/wiretest"
)

// response consumes a well-formed response of server 0.8.
type response struct{ rest []byte }

func (r *response) take(n int) []byte {
	taken := r.rest[:n:n]
	r.rest = r.rest[n:]
	return taken
}

func (r *response) u8() uint8      { return r.take(1)[0] }
func (r *response) u32() uint32    { return le.Uint32(r.take(4)) }
func (r *response) u64() uint64    { return le.Uint64(r.take(8)) }
func (r *response) bool() bool     { return r.u8() != 0 }
func (r *response) text() string   { return string(r.take(int(r.u8()))) }
func (r *response) text32() string { return string(r.take(int(r.u32()))) }

// list decodes elements until the response is consumed.
func list[T any](r *response, decode func(*response) T) (elements []T) {
	for len(r.rest) > 0 {
		elements = append(elements, decode(r))
	}
	return elements
}

func (r *response) stats() iggcon.Stats {
	const partitionsAt, diskSize = 84, 16
	disk := response{r.rest[len(r.rest)-diskSize:]}
	r.take(partitionsAt)
	return iggcon.Stats{PartitionsCount: r.u32(), FreeDiskSpace: disk.u64(), TotalDiskSpace: disk.u64()}
}

func (r *response) client() iggcon.ClientInfo {
	c := iggcon.ClientInfo{ID: r.u32(), UserID: r.u32()}
	r.u8() // transport
	c.Address, c.ConsumerGroupsCount = r.text32(), r.u32()
	return c
}

func (r *response) stream() iggcon.Stream {
	return iggcon.Stream{Id: r.u32(), CreatedAt: r.u64(), TopicsCount: r.u32(), SizeBytes: r.u64(), MessagesCount: r.u64(), Name: r.text()}
}

func (r *response) streamDetails() iggcon.StreamDetails {
	return iggcon.StreamDetails{Stream: r.stream(), Topics: list(r, (*response).topic)}
}

func (r *response) topic() iggcon.Topic {
	t := iggcon.Topic{
		Id: r.u32(), CreatedAt: r.u64(), PartitionsCount: r.u32(),
		MessageExpiry: iggcon.Duration(r.u64()), CompressionAlgorithm: r.u8(), MaxTopicSize: r.u64(),
	}
	r.u8() // replication factor
	t.Size, t.MessagesCount, t.Name = r.u64(), r.u64(), r.text()
	return t
}

func (r *response) topicDetails() iggcon.TopicDetails {
	return iggcon.TopicDetails{Topic: r.topic(), Partitions: list(r, (*response).partition)}
}

func (r *response) partition() iggcon.PartitionContract {
	p := iggcon.PartitionContract{Id: r.u32()}
	r.take(8 + 4 + 8 + 8 + 8) // creation time, segments, current offset, size, messages
	return p
}

func (r *response) polled() iggcon.PolledMessage {
	wire := wiretest.ParsePolled(r.rest)
	p := iggcon.PolledMessage{PartitionId: wire.Partition, CurrentOffset: wire.Current, MessageCount: wire.Count}
	for _, m := range wire.Messages {
		header := iggcon.MessageHeader{
			Id: m.ID, Offset: m.Offset, Timestamp: m.Timestamp, OriginTimestamp: m.Origin,
			PayloadLength: uint32(len(m.Payload)), UserHeaderLength: uint32(len(m.Headers)),
		}
		p.Messages = append(p.Messages, iggcon.IggyMessage{Header: header, Payload: m.Payload, UserHeaders: m.Headers})
	}
	return p
}

func (r *response) user() iggcon.UserInfo {
	u := iggcon.UserInfo{Id: r.u32(), CreatedAt: r.u64()}
	if r.u8() != status(iggcon.Active)[0] {
		u.Status = iggcon.Inactive
	}
	u.Username = r.text()
	return u
}

func (r *response) userDetails() iggcon.UserInfoDetails {
	u := iggcon.UserInfoDetails{UserInfo: r.user()}
	if !r.bool() {
		return u
	}
	r.u32() // size
	u.Permissions = &iggcon.Permissions{Streams: map[int]*iggcon.StreamPermissions{}}
	r.global(&u.Permissions.Global)
	for r.bool() {
		stream := &iggcon.StreamPermissions{Topics: map[int]*iggcon.TopicPermissions{}}
		u.Permissions.Streams[int(r.u32())] = stream
		stream.ManageStream, stream.ReadStream, stream.ManageTopics = r.bool(), r.bool(), r.bool()
		stream.ReadTopics, stream.PollMessages, stream.SendMessages = r.bool(), r.bool(), r.bool()
		for r.bool() {
			topic := int(r.u32())
			stream.Topics[topic] = &iggcon.TopicPermissions{ManageTopic: r.bool(), ReadTopic: r.bool(), PollMessages: r.bool(), SendMessages: r.bool()}
		}
	}
	return u
}

func (r *response) global(g *iggcon.GlobalPermissions) {
	g.ManageServers, g.ReadServers, g.ManageUsers, g.ReadUsers = r.bool(), r.bool(), r.bool(), r.bool()
	g.ManageStreams, g.ReadStreams, g.ManageTopics, g.ReadTopics = r.bool(), r.bool(), r.bool(), r.bool()
	g.PollMessages, g.SendMessages = r.bool(), r.bool()
}
