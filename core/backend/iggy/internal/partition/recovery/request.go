package recovery

import (
	"context"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Request is the messages of one send. The writer plans them for the positions at the log's end, but they get later
// ones if a native client writes first.
type Request struct {
	Runs         []*driver.Run // a run is the messages of one batch, in Iggy's wire format
	PlannedFirst message.Position
	PlannedEnd   message.Position // the position after the last message
	// BatchFormat is true in the batch format, in which readers skip a message that is not at its planned position.
	BatchFormat bool
	// NativeClientWrote is true if a native client has written since the writer last found its own messages at the
	// log's end.
	NativeClientWrote bool
	// ProducerWaits reports whether a producer still waits for the first batch.
	ProducerWaits func() bool
}

// Placement is where the messages of a request are in the log.
type Placement struct {
	First  message.Position // the position of the first message, or notStored
	LogEnd message.Position
}

const notStored message.Position = -1

func (p Placement) isStored() bool { return p.First >= 0 }

// endFrom returns the position after the request's messages, if the first is at start.
func (r *Request) endFrom(start message.Position) message.Position {
	return start + r.PlannedEnd - r.PlannedFirst
}

// messages decodes the request's messages, to compare them with the log.
func (r *Request) messages() (all []message.Message) {
	for _, run := range r.Runs {
		all = append(all, run.Messages()...)
	}
	return all
}

// Landmarks returns the position and ID of the first and the last message of a request that is stored at start.
func (r *Request) Landmarks(start message.Position) (first, last logend.Landmark) {
	first = logend.Landmark{Position: start, ID: uuid.UUID(r.Runs[0].ID(0))}
	last = logend.Landmark{Position: r.endFrom(start) - 1, ID: uuid.UUID(r.lastID())}
	return first, last
}

func (r *Request) lastID() message.ID {
	run := r.Runs[len(r.Runs)-1]
	return run.ID(len(run.Entries) - 1)
}

// scanFunc calls visit for the log's messages between two positions, forward or backward, until visit returns false.
type scanFunc func(ctx context.Context, from, to message.Position, visit func(*message.Message) bool) error

// findFirst returns the position of the request's first message, or notStored. It scans what was appended since the
// request was planned, and stops at any of the request's messages: if the third is at 12, then the first is at 10.
func (r *Request) findFirst(ctx context.Context, scan scanFunc, logEnd message.Position) (message.Position, error) {
	indexByID := make(map[message.ID]message.Position, r.PlannedEnd-r.PlannedFirst)
	nextIndex := message.Position(0)
	for _, run := range r.Runs {
		for i := range run.Entries {
			indexByID[run.ID(i)] = nextIndex
			nextIndex++
		}
	}
	first := notStored
	err := scan(ctx, min(r.PlannedFirst, logEnd), logEnd, func(m *message.Message) bool {
		index, inRequest := indexByID[m.Header.Id]
		if inRequest {
			first = message.PositionOf(m) - index
		}
		return !inRequest
	})
	return first, err
}
