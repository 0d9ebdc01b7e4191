package history

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestQueueSurvivesCutConnections(t *testing.T) {
	t.Parallel()
	var c cutter
	w := Start(t, Config{Brokers: []string{gatewaytest.Start(t)}, Topic: "cut", Transactions: true, Options: []kgo.Opt{kgo.Dialer(c.dial)}})
	q := w.StartQueue(t)
	c.cut()
	q.Verify(t)
}

func TestQueueAnomalies(t *testing.T) {
	at := func(n int) Record {
		return Record{Value: Value{Producer: 0, Sequence: n}, Position: Position{Partition: 0, Offset: int64(n)}}
	}
	deliver := func(n int, count int16, start int64) Delivery {
		return Delivery{at(n), count, Interval{Start: start, End: start}, 1}
	}
	h := QueueHistory{
		Limit: 2, Log: []Record{at(0), at(1), at(2)}, DeadLetters: []Record{at(2)},
		Deliveries:  []Delivery{deliver(0, 1, 1), deliver(1, 1, 1), deliver(1, 2, 3)},
		Acceptances: []Acceptance{{at(0).Position, true, 2}, {at(1).Position, false, 2}},
	}
	require.Empty(t, h.Check())
	h.Log = append(h.Log, at(3))
	h.Deliveries = append(h.Deliveries, deliver(0, 2, 3), deliver(2, 3, 3), deliver(9, 1, 3))
	var kinds []Kind
	for _, a := range h.Check() {
		kinds = append(kinds, a.Kind)
	}
	require.Equal(t, []Kind{Unprocessed, Redelivered, Redelivered, Misdelivered}, kinds)
}

func TestLockExcludesOtherDeliveries(t *testing.T) {
	held := Delivery{Count: 1, Interval: Interval{Start: 1, End: 2}, Broker: 1}
	for _, tc := range []struct {
		name                string
		other               Delivery
		confirmed, excluded bool
	}{
		{"taken from its member", Delivery{Count: 2, Interval: Interval{Start: 3, End: 4}, Broker: 1}, false, true},
		{"acquired twice", Delivery{Count: 1, Interval: Interval{Start: 3, End: 4}, Broker: 2}, true, true},
		{"perhaps after the release", Delivery{Count: 2, Interval: Interval{Start: 3, End: 6}, Broker: 1}, true, false},
		{"after a move", Delivery{Count: 2, Interval: Interval{Start: 3, End: 4}, Broker: 2}, false, false},
		{"after a move and back", Delivery{Count: 1, Interval: Interval{Start: 3, End: 4}, Broker: 1}, false, false},
	} {
		h := QueueHistory{
			Limit: 2, Log: []Record{{}}, Acceptances: []Acceptance{{}},
			Deliveries: []Delivery{held, tc.other}, Locks: []Lock{{held, 5, tc.confirmed}},
		}
		require.Equal(t, tc.excluded, len(h.Check()) > 0, tc.name)
	}
}
