package codec

import (
	"net"
	"strconv"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/frame"
)

const (
	codeGetClusterMetadata = 12

	opDeleteToken         frame.Operation = 147
	opStoreConsumerOffset frame.Operation = 161
)

// Member is a node of a cluster.
type Member struct {
	Name string
	// Address is the advertised host:port of its TCP listener.
	Address string
	// Leader is true if the responding node takes it for the metadata leader.
	Leader bool
}

// GetClusterMetadata asks for the configured nodes. A server outside a cluster lists itself.
func GetClusterMetadata() Request { return read(codeGetClusterMetadata, frame.New(0)) }

// DecodeMembers decodes the response to GetClusterMetadata, which has at least one node.
func DecodeMembers(body []byte) ([]Member, error) {
	const minMemberSize, roleLeader = 18, 0
	r := reader{rest: body}
	r.bytes32() // the cluster's name
	members := make([]Member, r.count(r.u32(), minMemberSize))
	for i := range members {
		name, host := string(r.bytes32()), string(r.bytes32())
		port := r.u64() & 0xffff // followed by the ports of three other transports
		members[i] = Member{Name: name, Address: net.JoinHostPort(host, strconv.FormatUint(port, 10)), Leader: r.u8() == roleLeader}
		r.u8() // the status, which is always "healthy"
	}
	if len(members) == 0 {
		r.fail("a cluster without nodes")
	}
	return members, r.err
}

// StoreConsumerOffset stores a consumer's offset, through the partition's consensus.
func StoreConsumerOffset(consumer, stream, topic string, partition uint32, offset uint64) Request {
	const quorum = 1
	w := newWriter().u8(singleConsumer).id(consumer)
	return write(opStoreConsumerOffset, w.id(stream).id(topic).u8(1).u32(partition).u64(offset).u8(quorum))
}

// DeleteToken deletes one of the user's own personal access tokens. It needs no permission.
func DeleteToken(name string) Request { return write(opDeleteToken, newWriter().name(name)) }
