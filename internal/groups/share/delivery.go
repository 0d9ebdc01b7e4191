package share

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// Delivery tracks the records that one ShareFetch request has acquired. Middleware around the handler may remove
// records from the response, or the response may not be sent at all. Those records must not stay locked for the member,
// so [Service.Finish] or [Service.Abandon] releases them. A Delivery is used by one goroutine at a time.
type Delivery struct {
	conn      context.Context
	member    Member
	fetched   []Fetched
	postponed map[backend.Partition]int64
}

type deliveryKey struct{}

// BeginDelivery returns the context for a request. ctx ends when its connection closes.
func BeginDelivery(ctx context.Context) (context.Context, *Delivery) {
	d := &Delivery{conn: ctx}
	return context.WithValue(ctx, deliveryKey{}, d), d
}

// DeliveryOf returns the delivery of a request, or a new one if it has none.
func DeliveryOf(ctx context.Context) *Delivery {
	if d, ok := ctx.Value(deliveryKey{}).(*Delivery); ok {
		return d
	}
	return &Delivery{conn: ctx}
}

// Connection returns a context that ends when the request's connection closes.
func (d *Delivery) Connection() context.Context { return d.conn }

// Acquired records what the handler has acquired.
func (d *Delivery) Acquired(m Member, fetched []Fetched) { d.member, d.fetched = m, fetched }

// Postpone records that a partition's records from an offset on are left for a later request, as
// when they do not fit the response. That does not count as a delivery.
func (d *Delivery) Postpone(p backend.Partition, from int64) {
	if d.postponed == nil {
		d.postponed = map[backend.Partition]int64{}
	}
	if earlier, ok := d.postponed[p]; !ok || from < earlier {
		d.postponed[p] = from
	}
}

// Abandon releases the records of a delivery whose response is not sent.
func (s *Service) Abandon(d *Delivery) {
	for _, f := range d.fetched {
		s.undo(d.member, f.Partition, f.Acquired)
	}
}

// Finish releases the acquired records that the response does not list. For a postponed record, the delivery does not
// count. Any other record was withheld from the member, as by a record filter, and its delivery counts.
func (s *Service) Finish(d *Delivery, sent map[backend.Partition][]window.Range) {
	s.keepTurn(d, sent)
	for _, f := range d.fetched {
		missing := window.Subtract(f.Acquired, sent[f.Partition])
		if len(missing) == 0 {
			continue
		}
		if from, ok := d.postponed[f.Partition]; ok {
			s.undo(d.member, f.Partition, window.Subtract(missing, []window.Range{{First: -1, Last: from - 1}}))
			missing = window.Subtract(missing, []window.Range{{First: from, Last: math.MaxInt64}})
		}
		if p := s.partitions.get(key{d.member.Group, f.Partition}); p != nil && len(missing) > 0 {
			cfg := s.config(d.member.Group).Config
			s.change(p, func(w *window.Window) bool {
				w.Withhold(cfg, d.member.ID, time.Now(), missing)
				return true
			})
		}
	}
}

// keepTurn corrects where the member's next fetch begins (see turn.go). The fetch has counted a partition as served if
// it acquired records there. If they were all postponed, while an earlier partition's records were sent, the partition
// has not had its turn after all.
func (s *Service) keepTurn(d *Delivery, sent map[backend.Partition][]window.Range) {
	if len(d.postponed) == 0 || len(d.fetched) == 0 {
		return
	}
	results, earlier := slices.Clone(d.fetched), false
	for i, r := range results {
		_, postponed := d.postponed[r.Partition]
		switch {
		case len(sent[r.Partition]) > 0:
			earlier = true
		case postponed && earlier:
			results[i] = Fetched{Partition: r.Partition, backlog: true}
		}
	}
	s.Sessions.setTurn(d.member, nextTurn(results))
}

// undo releases records that a member has acquired but was not sent. The delivery does not count.
func (s *Service) undo(m Member, id backend.Partition, acquired []window.Delivered) {
	if p := s.partitions.get(key{m.Group, id}); p != nil && len(acquired) > 0 {
		p.change(func(w *window.Window) bool {
			w.Undo(m.ID, acquired)
			return true
		})
	}
}
