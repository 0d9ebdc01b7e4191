package iggytest

import "maps"

// skippedOffsets is the width of the gap that a ReleaseRelay shows after a crash.
const skippedOffsets = 1 << 16

// offsetJumps holds the logs that a ReleaseRelay has seen sends to.
type offsetJumps map[logName]*jumps

// jumps translates between the offsets that the server stores for one log, and those that clients see. For example,
// if the first send after a crash is stored at offset 10, clients see the offsets 0 to 9 unchanged, and the later
// ones increased by skippedOffsets. A nil *jumps changes no offset.
type jumps struct {
	crashed bool // the server was killed since the last send, so a gap precedes the next
	// before holds the stored offsets that a gap precedes, in ascending order.
	before []uint64
}

// sent records a send at a stored offset.
func (o offsetJumps) sent(at logName, base uint64) {
	if o[at] == nil {
		o[at] = &jumps{}
	}
	if log := o[at]; log.crashed && base > 0 {
		log.before = append(log.before, base)
	}
	o[at].crashed = false
}

func (o offsetJumps) forget(topic logName) {
	maps.DeleteFunc(o, func(at logName, _ *jumps) bool { return at.stream == topic.stream && at.topic == topic.topic })
}

// show rewrites the stored offset at the start of b as clients see it.
func (j *jumps) show(b []byte) {
	if j == nil {
		return
	}
	stored := le.Uint64(b)
	for _, base := range j.before {
		if base <= stored {
			le.PutUint64(b, le.Uint64(b)+skippedOffsets)
		}
	}
}

// stored returns the stored offset at which a poll from a client's offset starts.
func (j *jumps) stored(offset uint64) uint64 {
	if j == nil {
		return offset
	}
	for _, base := range j.before {
		if offset < base+skippedOffsets {
			return min(offset, base)
		}
		offset -= skippedOffsets
	}
	return offset
}
