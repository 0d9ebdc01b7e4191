package updatefeatures

import (
	"github.com/iggykafka/gateway/core/feature"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
)

// New returns the handler for a cluster that has no feature flags (KIP-584).
//
// Deprecated: Use [NewHandler].
func New(node *settings.Node) handler.Handler { return NewWithFeatures(node, nil) }

// NewWithFeatures returns the handler for a cluster with the given features.
//
// Deprecated: Use [NewHandler].
func NewWithFeatures(node *settings.Node, features []feature.Feature) handler.Handler {
	return NewHandler(Params{Node: node, Features: features})
}
