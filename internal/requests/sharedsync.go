package requests

import "github.com/iggykafka/gateway/core/handler"

// This file lets the Produce handler tell the server that its requests share the store's syncs.
//
// A sync takes as long for many small requests as for one, so the number that can wait for it limits a
// connection. handler.MaxOverlap is enough for a client that puts all partitions into one request. But
// librdkafka sends a request for each partition.

const (
	maxOverlapRequests = 256
	// maxOverlapBytes is the size of one request of a client with default settings, so the further requests
	// take a client hardly any further over its quota.
	maxOverlapBytes = 1 << 20
)

// MaxSharedSyncOverlap returns how many requests of a size in bytes may be in progress on such a connection.
func MaxSharedSyncOverlap(size int) int {
	return min(max(maxOverlapBytes/size, handler.MaxOverlap), maxOverlapRequests)
}

// SharedSyncOverlap is an optional interface of a handler.Overlap.
type SharedSyncOverlap interface {
	// AllowMore raises the limit for the connection's next request from handler.MaxOverlap to
	// MaxOverlap. It precedes Yield. Plugins may rely on the lower limit, so a request that they can
	// see must not call it.
	AllowMore()
}
