package partition

// This file holds back the partitions in which an application stores its checkpoints. The host copies such a partition
// only up to a limit. A review raises the limit with the event Released, once the other mirrors have all the records
// that the source held when those checkpoints were read.

// Content says whether a partition holds ordinary records, or an application's checkpoints.
type Content int8

// The kinds of content.
const (
	OrdinaryRecords Content = iota // ordinary records, which are never held back
	Checkpoints                    // an application's checkpoints, which wait until they are released
	Undecided                      // Kafka Connect's offset topic can have any name, so the first record decides
)

// checkpointHold knows whether a partition must be held back, and how far it is released.
//
// An application's checkpoint must not reach the target before the records that it refers to. Say that a connector writes
// row 7 to its topic, and then "row 7 is done" to its offset topic. Two workers copy these, the second is faster, and the
// source is lost. On the target, the connector would continue with row 8, and row 7 would never be sent again.
type checkpointHold struct {
	content Content
	// limit is the first offset that must wait. The records below it are released.
	limit int64
}

// decide settles an Undecided content. isCheckpoint says whether the partition's first fetched record is a checkpoint.
func (h *checkpointHold) decide(isCheckpoint bool) {
	h.content = OrdinaryRecords
	if isCheckpoint {
		h.content = Checkpoints
	}
}

// release lets the host copy the records below limit.
func (h *checkpointHold) release(limit int64) { h.limit = limit }

// blocks reports whether the source has records to copy, but none of them is released. next is the offset to copy next,
// and stable is the source's last stable offset.
func (h *checkpointHold) blocks(next, stable int64) bool {
	return h.content == Checkpoints && h.limit <= next && next < stable
}
