// Package cluster gives handlers what they report to clients about the cluster: its ID and its brokers.
//
// This package is for authors of handlers that describe the cluster, as Metadata does.
package cluster

import (
	"context"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/settings"
)

// IDs is the source of the cluster ID. Every [backend.Backend] implements it.
type IDs interface {
	ClusterID(context.Context) (string, error)
}

// Cluster describes the Kafka cluster that clients see. Unless the backend has [backend.Gateways], this
// gateway is its only broker and its controller. It is safe for concurrent use.
type Cluster struct {
	// Node is this gateway's own identity as a broker.
	Node *settings.Node
	ids  IDs
	id   atomic.Pointer[string]
}

// New returns the cluster that node belongs to. Pass the backend as ids, because [Cluster.Gateways] looks for
// its capability there.
func New(ids IDs, node *settings.Node) *Cluster { return &Cluster{Node: node, ids: ids} }

// Gateways returns the backend's view of several active gateways, or nil if the backend does not have that
// capability.
func (c *Cluster) Gateways() backend.Gateways {
	gateways, _ := backend.As[backend.Gateways](c.ids)
	return gateways
}

// ID returns the cluster ID. That never changes, so the backend's first successful result is cached. An error
// of the backend is returned unchanged, and the next call tries again.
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
