package iggy

import (
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/roles"
)

// ScaleOutOptions make the store one of several active gateways.
type ScaleOutOptions struct {
	// NodeID is the gateway's Kafka node ID. No other gateway may have it.
	NodeID int32
	// Peers carries the calls between gateways. It listens before Start, and until after Close.
	Peers *peer.Node
}

// Roles returns what the gateway is responsible for. It is nil without Options.ScaleOut.
func (s *Store) Roles() roles.Roles { return nil }
