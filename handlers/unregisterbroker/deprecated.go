package unregisterbroker

import (
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
)

// New returns the handler for a cluster that consists of a single gateway.
//
// Deprecated: Use [NewHandler].
func New(node *settings.Node) handler.Handler { return NewHandler(Params{Node: node}) }
