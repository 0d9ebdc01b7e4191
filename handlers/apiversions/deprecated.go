package apiversions

import (
	"github.com/iggykafka/gateway/core/cluster"
	"github.com/iggykafka/gateway/core/feature"
	"github.com/iggykafka/gateway/core/handler"
)

// New returns the handler for a cluster that reports no features, and no support for imports.
//
// Deprecated: Use [NewHandler].
func New(c *cluster.Cluster) handler.Handler { return NewWithFeatures(c, nil) }

// NewWithFeatures returns the handler for a cluster with the given features. It reports no support
// for imports.
//
// Deprecated: Use [NewHandler].
func NewWithFeatures(c *cluster.Cluster, features []feature.Feature) handler.Handler {
	return NewHandler(Params{Cluster: c, Features: features})
}
