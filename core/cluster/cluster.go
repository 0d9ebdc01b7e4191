// Package cluster holds what several handlers tell clients about the cluster:
// its id and its brokers.
//
// This package is for authors of handlers that describe the cluster, as Metadata does.
package cluster

import (
	"context"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/settings"
)

// IDs finds the id of the cluster; backend.Backend does.
type IDs interface {
	ClusterID(context.Context) (string, error)
}

// Cluster is the cluster of a gateway. Without [backend.Gateways], the gateway is its only
// broker and its controller. It is safe for concurrent use.
type Cluster struct {
	Node *settings.Node
	ids  IDs
	id   atomic.Pointer[string]
}

// New returns the cluster of a node, whose id ids keeps.
func New(ids IDs, node *settings.Node) *Cluster { return &Cluster{Node: node, ids: ids} }

// Gateways returns that capability of the backend that New was given, or nil.
func (c *Cluster) Gateways() backend.Gateways {
	gateways, _ := backend.As[backend.Gateways](c.ids)
	return gateways
}

// ID returns the cluster's id. It never changes, so the backend is asked until
// it has answered once; its error is returned as it is.
func (c *Cluster) ID(ctx context.Context) (string, error) {
	if id := c.id.Load(); id != nil {
		return *id, nil
	}
	id, err := c.ids.ClusterID(ctx)
	if err != nil {
		return "", err
	}
	c.id.Store(&id)
	return id, nil
}
