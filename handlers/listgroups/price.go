package listgroups

import (
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/encoded"
)

// groupMemory is what a group of the answer takes in memory beside its bytes on
// the wire: the listing and the decoded value.
const groupMemory = 128

// flexibleSince is the first version with varint lengths and tag sections
// (KIP-482).
const flexibleSince = 3

// price is the size of the answer as its encoder will write it, header included
// and the frame's length prefix not.
func price(version int16, groups []coordinator.Listing) int64 {
	layout := encoded.At(version, flexibleSince)
	size := layout.Header() + 2 + layout.Array(len(groups)) + layout.Tags() // error code
	if version >= 1 {
		size += 4 // throttle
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
