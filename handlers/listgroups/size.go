package listgroups

import (
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/encoded"
)

// groupMemory is the memory in bytes for one group of a ListGroups response, in addition to its
// encoded size: the coordinator.Listing and the response struct.
const groupMemory = 128

// flexibleSince is the first version with varint lengths and tag sections
// (KIP-482).
const flexibleSince = 3

// responseSize returns the encoded size of the response, including the header but not the
// frame's length prefix.
func responseSize(version int16, groups []coordinator.Listing) int64 {
	// The methods of layout return the encoded sizes of fields in this version, in bytes.
	layout := encoded.At(version, flexibleSince)
	size := layout.Header() + 2 + layout.Array(len(groups)) + layout.Tags() // the 2 bytes are the error code
	if version >= 1 {
		size += 4 // throttle time
	}
	for i := range groups {
		g := &groups[i]
		size += layout.String(len(g.Group)) + layout.String(len(g.ProtocolType)) + layout.Tags()
		if version >= 4 {
			size += layout.String(len(g.State))
		}
		if version >= 5 {
			size += layout.String(len(g.GroupType()))
		}
	}
	return size
}
