package requests

import "github.com/iggykafka/gateway/core/handler"

// This file lets the dispatcher tell the server that more of a connection's requests may be in progress at once,
// because they all wait for the same sync of the store; see handler.SharingSyncs.
//
// A sync takes as long for many small requests as for one. A connection's throughput is therefore limited by how many
// of its requests can wait for a sync together. The usual limit, handler.MaxOverlap, is enough for a client that puts
// all partitions into one request. But librdkafka sends a request for each partition, and a consumer may commit each
// record without waiting.

const (
	maxOverlapRequests = 256
	// maxOverlapBytes bounds the total size of the requests in progress under the raised limit. It is the size of one
	// request of a client with default settings, so the additional requests hardly let a client exceed its quota by
	// more.
	maxOverlapBytes = 1 << 20
)

// MaxSharedSyncOverlap returns how many requests of size bytes each may be in progress on a connection after
// AllowMore.
func MaxSharedSyncOverlap(size int) int {
	return min(max(maxOverlapBytes/size, handler.MaxOverlap), maxOverlapRequests)
}

// SharedSyncOverlap is an optional interface of a handler.Overlap.
type SharedSyncOverlap interface {
	// AllowMore raises the limit for the connection's next request from handler.MaxOverlap to MaxSharedSyncOverlap.
	// Call it before Yield. Plugins may rely on the lower limit, so do not call it for a Produce request that a
	// plugin can see.
	AllowMore()
}
