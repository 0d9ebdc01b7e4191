package vsr

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/cluster"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

// shardTimeout is how long the server waits for its shards when it lists clients.
const shardTimeout = 3 * time.Second

// peers implements driver.Peers and driver.SendGate for a single server. Each node of a cluster lists only its own
// clients.
//
// The server lists connections, and not sessions. A session of server 0.10 outlives its connection, and can continue on
// another. So there the list only suggests that a gateway has crashed, and the lease has to be a timed one.
type peers struct {
	*cluster.Node
	server *Driver
}

var _ driver.SendGate = peers{}

func (p peers) Clients(ctx context.Context) ([]string, error) {
	return p.server.clientsAt(ctx, metadata)
}

// errPartialList means that a connection may be open although the list of clients lacks it.
var errPartialList = driver.Unavailable(errors.New("the Iggy server's list of clients may be incomplete"))

// clientsAt lists the authenticated connections of a target's likely primary. The server collects the list from its
// shards. It silently omits a shard that is too slow or whose inbox is full, although that shard may still execute
// requests. So clientsAt rejects a list that took shardTimeout or longer, or that lacks one of the driver's own
// connections.
func (d *Driver) clientsAt(ctx context.Context, target partition) ([]string, error) {
	began, before := time.Now(), []string(nil)
	for _, n := range d.nodes.Nodes() {
		before = append(before, n.Locals()...)
	}
	body, from, err := d.offerToNodes(ctx, target, node.Request{Request: codec.GetClients(), Lane: pool.Admin, Name: pool.NameGetClients})
	clients, err := decoded(d, body, err, codec.DecodeAuthenticatedClients, nil)
	if err != nil {
		return nil, err
	}
	// Only a connection that was open throughout the request has to be listed.
	omitted := func(own string) bool { return slices.Contains(before, own) && !slices.Contains(clients, own) }
	if time.Since(began) >= shardTimeout || slices.ContainsFunc(from.Locals(), omitted) {
		return nil, errPartialList
	}
	return clients, nil
}
