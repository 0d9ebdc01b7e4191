package fakecluster

import (
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/internal/vsrtest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/wiretest"
)

// uncommitted has, for each partition, the first message that a node has accepted without a quorum. Server 0.9
// limits polls to the committed offset, which is 0 for an empty log too, so there it serves that message.
type uncommitted map[partition]wiretest.Message

// add takes a send that gets no reply.
func (u uncommitted) add(send vsrtest.Request) {
	p := target(send)
	if _, known := u[p]; known {
		return
	}
	body := reader(send.Body)
	body.take(int(body.u32())) // the target and the count
	messages, _ := vsrtest.ParseBatches(body)
	if len(messages) == 0 {
		return
	}
	first := messages[0]
	first.Timestamp = uint64(time.Now().UnixMicro())
	u[p] = first
}

// show returns a poll's response with that message, if the log is otherwise empty.
func (u uncommitted) show(poll vsrtest.Request, polled []byte) []byte {
	first, known := u[target(poll)]
	if !known || !isEmptyLog(polled) || !asksForFirst(poll.Body) {
		return polled
	}
	polled = vsrtest.AppendBatch(polled, []wiretest.Message{first})
	le.PutUint32(polled[12:], 1)
	return polled
}

// asksForFirst reports whether a poll returns the message of a log that has only one.
func asksForFirst(poll []byte) bool {
	_, value, count := strategyOf(poll)
	return value == 0 && count > 0
}
