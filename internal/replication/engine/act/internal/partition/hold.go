package partition

// Content says whether an application stores in a partition how far it has come.
type Content int8

// The kinds of content.
const (
	Records   Content = iota // never held back
	Positions                // held back like commits
	Undecided                // Kafka Connect's offset topic can have any name, so the first record decides
)

// positionHold holds back a partition with an application's positions.
//
// Such a record must not reach the target before the records that it accounts for. Say that a connector writes
// row 7 to its topic, and then "row 7 is done" to its offset topic. Two workers copy these, the second is faster,
// and the source is lost. On the target, the connector would continue with row 8, and row 7 would never be sent again.
type positionHold struct {
	content Content
	// limit is the offset below which the records are released.
	limit int64
}

func (h *positionHold) decide(isPosition bool) {
	h.content = Records
	if isPosition {
		h.content = Positions
	}
}

func (h *positionHold) release(limit int64) { h.limit = limit }

// blocks reports whether there are records from a position to the last stable offset, and all of them must wait.
func (h *positionHold) blocks(position, stable int64) bool {
	return h.content == Positions && h.limit <= position && position < stable
}
