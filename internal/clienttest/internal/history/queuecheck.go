package history

import (
	"fmt"
	"slices"
)

// The anomalies of a queue.
const (
	// Unprocessed is a record that was neither accepted nor reached its delivery limit.
	Unprocessed Kind = "unprocessed"
	// Redelivered is a delivery after a confirmed acceptance, or beyond the limit.
	Redelivered Kind = "redelivered"
	// Misdelivered is a delivery of something that the log does not have, such as an aborted record.
	Misdelivered Kind = "misdelivered"
)

// Delivery is a record that a member acquired from a broker, by a request in an interval.
type Delivery struct {
	Record
	Count int16 // the delivery count in the broker's response
	Interval
	Broker int32
}

// Lock is a delivery that its member acknowledged before the lock expired, in the same share session.
type Lock struct {
	Delivery
	// Until is when the member began to acknowledge it.
	Until int64
	// Confirmed means that the broker accepted the acknowledgement, which proves that the lock lasted until then.
	Confirmed bool
}

// excludes reports whether another delivery of the same record violates the lock.
//
// A partition that moves loses its locks, and may then deliver the record again at once. But a lost lock cannot be
// acknowledged, and its delivery is not counted. So the lock was not lost if it is confirmed, or if the same broker has
// gone on to a higher delivery count.
func (l Lock) excludes(d Delivery) bool {
	whileHeld := l.End < d.Start && d.End < l.Until
	notLost := l.Confirmed || d.Broker == l.Broker && d.Count > l.Count
	return whileHeld && notLost
}

// Acceptance is an attempt to accept a record, by a request that ended at End.
type Acceptance struct {
	Position
	Confirmed bool
	End       int64
}

// QueueHistory is everything that the members of a Queue observed.
type QueueHistory struct {
	Limit       int16
	Deliveries  []Delivery
	Locks       []Lock
	Acceptances []Acceptance
	// DeadLetters prove that records reached the limit, even if a fault hid their last delivery.
	DeadLetters []Record
	Log         []Record
}

// Check returns the anomalies of the history.
func (h QueueHistory) Check() (anomalies []Anomaly) {
	report := func(kind Kind, format string, args ...any) {
		anomalies = append(anomalies, Anomaly{Kind: kind, Detail: fmt.Sprintf(format, args...)})
	}
	accepted, confirmed, dead := map[Position]bool{}, map[Position]int64{}, map[Value]bool{}
	for _, a := range h.Acceptances {
		accepted[a.Position] = true
		if earlier, ok := confirmed[a.Position]; a.Confirmed && (!ok || a.End < earlier) {
			confirmed[a.Position] = a.End
		}
	}
	for _, r := range h.DeadLetters {
		dead[r.Value] = true
	}
	stored := map[Record]bool{}
	for _, r := range h.Log {
		stored[r] = true
		if !accepted[r.Position] && !dead[r.Value] {
			report(Unprocessed, "%v was not accepted and has no dead letter", r)
		}
	}
	locks := map[Position][]Lock{}
	for _, l := range h.Locks {
		locks[l.Position] = append(locks[l.Position], l)
	}
	for _, d := range h.Deliveries {
		if slices.ContainsFunc(locks[d.Position], func(l Lock) bool { return l.excludes(d) }) {
			report(TwoOwners, "%v was delivered while another member held it", d.Record)
		}
		switch end, ok := confirmed[d.Position]; {
		case ok && d.Start > end:
			report(Redelivered, "%v came back after its acceptance was confirmed", d.Record)
		case d.Count > h.Limit:
			report(Redelivered, "%v was delivered %d times", d.Record, d.Count)
		case !stored[d.Record] && d.Producer >= 0: // readLog's last records have no producer
			report(Misdelivered, "%v is not in the log", d.Record)
		}
	}
	return anomalies
}
