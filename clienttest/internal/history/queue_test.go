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
	at := func(n int) Record { return Record{Value{0, n}, Position{0, int64(n)}} }
	h := QueueHistory{
		Limit: 2, Log: []Record{at(0), at(1), at(2)}, DeadLetters: []Record{at(2)},
		Deliveries:  []Delivery{{at(0), 1, 1}, {at(1), 1, 1}, {at(1), 2, 3}},
		Acceptances: []Acceptance{{at(0).Position, true, 2}, {at(1).Position, false, 2}},
	}
	require.Empty(t, h.Check())
	h.Log = append(h.Log, at(3))
	h.Deliveries = append(h.Deliveries, Delivery{at(0), 2, 3}, Delivery{at(2), 3, 3}, Delivery{at(9), 1, 3})
	var kinds []Kind
	for _, a := range h.Check() {
		kinds = append(kinds, a.Kind)
	}
	require.Equal(t, []Kind{Unprocessed, Redelivered, Redelivered, Misdelivered}, kinds)
}
