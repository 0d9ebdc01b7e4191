package codec

import (
	"net"
	"strconv"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

// Member is a node of a cluster.
type Member struct {
	// Replica is the number by which routes name the node. It is 0 before server 0.10.
	Replica uint8
	Name    string
	// Address is the advertised host:port of its TCP listener.
	Address string
	// Leader is true if the responding node considers this member the metadata leader.
	Leader bool
}

// GetClusterMetadata asks for the configured nodes. A server outside a cluster lists itself.
func GetClusterMetadata() Request { return read(codeGetClusterMetadata, frame.New(0)) }

// DecodeMembers decodes the response to GetClusterMetadata, which has at least one node.
func (d Dialect) DecodeMembers(body []byte) ([]Member, error) {
	const minMemberSize, roleLeader = 18, 0
	r := reader{rest: body}
	r.bytes32() // the cluster's name
	members := make([]Member, r.count(r.u32(), minMemberSize))
	for i := range members {
		var replica uint8
		if d == V010 {
			replica = r.u8()
		}
		name, host := string(r.bytes32()), string(r.bytes32())
		port := r.u64() & 0xffff // followed by the ports of three other transports
		members[i] = Member{Replica: replica, Name: name, Address: net.JoinHostPort(host, strconv.FormatUint(port, 10)), Leader: r.u8() == roleLeader}
		r.u8() // the status, which is always "healthy"
	}
	if len(members) == 0 {
		r.fail("a cluster without nodes")
	}
	return members, r.err
}

// StoreConsumerOffset stores a consumer's offset, through the partition's consensus.
func StoreConsumerOffset(consumer, stream, topic string, partition uint32, offset uint64) Request {
	return storeOffset(singleConsumer, consumer, stream, topic, partition, offset)
}

// StoreExternalOffset is StoreConsumerOffset for a group that Iggy does not manage. Server 0.10
// accepts any offset for it, also in an empty partition, and retention ignores it.
func StoreExternalOffset(group, stream, topic string, partition uint32, offset uint64) Request {
	return storeOffset(externalGroup, group, stream, topic, partition, offset)
}

// CreateConsumerGroup creates a group on a topic. StoreExternalOffset needs one of its name.
func CreateConsumerGroup(stream, topic, name string) Request {
	return write(opCreateConsumerGroup, newWriter().id(stream).id(topic).name(name))
}

// storeOffset encodes the offset of any kind of consumer. In all requests, u8(1) before a partition says that the
// optional partition is present.
func storeOffset(kind uint8, consumer, stream, topic string, partition uint32, offset uint64) Request {
	const quorum = 1
	w := newWriter().u8(kind).id(consumer)
	return write(opStoreConsumerOffset, w.id(stream).id(topic).u8(1).u32(partition).u64(offset).u8(quorum))
}

// DeleteToken deletes one of the user's own personal access tokens. It needs no permission.
func DeleteToken(name string) Request { return write(opDeleteToken, newWriter().name(name)) }

// Route is one node's view of where a partition is served.
type Route struct {
	frame.Context
	// View counts the partition's elections. Another node may know a higher one.
	View uint32
	// Primary is a Member.Replica.
	Primary uint8
}

// GetRoute asks a node of server 0.10 for the primary of a partition.
func GetRoute(stream, topic string, partition uint32) Request {
	return read(codeGetRoute, newWriter().id(stream).id(topic).u32(partition))
}

// DecodeRoute decodes the response. Extra bytes mean another layout, and are an error.
func DecodeRoute(body []byte) (Route, error) {
	r := reader{rest: body}
	route := Route{Context: frame.Context{Incarnation: r.u64(), MetadataOp: r.u64()}, View: r.u32()}
	r.u32() // the number of partitions
	route.Primary = r.u8()
	if r.more() {
		r.fail("%d bytes after a route", len(r.rest))
	}
	return route, r.err
}

// context reads a partition's incarnation, with the fields that always accompany it.
func (r *reader) context() frame.Context {
	incarnation := r.u64()
	r.u64() // the owner in one of Iggy's consumer groups
	return frame.Context{Incarnation: incarnation, MetadataOp: r.u64()}
}
