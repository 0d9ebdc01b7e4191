package traffic

import (
	"context"
	"sync"

	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// This file collects the shares of several active gateways, and keeps track of those that are missing.

// Join lets the meter include other gateways in its reports, and lets those include it. Call it before the meter is used.
func (m *Meter) Join(peers scaleout.Router) {
	m.peers = &peers
	remoteShare.Handle(peers.Peers, func(_ context.Context, q Query) (Report, error) { return *m.own(q), nil })
	remoteClients.Handle(peers.Peers, func(_ context.Context, topic string) (clientShare, error) { return m.ownClients(topic), nil })
}

// gather returns the shares of the other gateways, and the node IDs of those that have not returned one.
func gather[Request, Share any](ctx context.Context, m *Meter, method peer.Method[Request, Share], request Request) (shares []Share, unknown []int32) {
	if m.gateways == nil {
		return nil, nil
	}
	members := m.gateways.Membership()
	returned := make([]*Share, len(members.Gateways))
	var calls sync.WaitGroup
	for i, g := range members.Gateways {
		if g.ID != members.Self && m.peers != nil {
			calls.Go(func() {
				if share, err := scaleout.Send(ctx, *m.peers, g.ID, method, request); err == nil {
					returned[i] = &share
				}
			})
		}
	}
	calls.Wait()
	for i, g := range members.Gateways {
		if returned[i] != nil {
			shares = append(shares, *returned[i])
		} else if g.ID != members.Self {
			unknown = append(unknown, g.ID)
		}
	}
	return shares, unknown
}

// listing is what a meter has seen of a gateway in the membership. A gateway that stops loses its counts. So reports
// name it as Unknown for as long as their period includes its departure, even if it has come back.
type listing struct {
	present bool
	leftAt  int // the interval in which it last left, counted from 1; or 0
}

// noteGateways updates the listings from the current membership. The caller holds mu.
func (m *Meter) noteGateways() {
	if m.gateways == nil {
		return
	}
	now := m.gateways.Membership()
	for id, l := range m.listed {
		if _, present := now.Gateway(id); l.present && !present {
			m.listed[id] = listing{leftAt: m.intervals + 1}
		}
	}
	for _, g := range now.Gateways {
		m.listed[g.ID] = listing{true, m.listed[g.ID].leftAt}
	}
}

// departed returns the gateways that have left within that many intervals. The caller holds mu.
func (m *Meter) departed(intervals int) (ids []int32) {
	m.noteGateways()
	for id, l := range m.listed {
		if l.leftAt > 0 && m.intervals-l.leftAt < intervals {
			ids = append(ids, id)
		}
	}
	return ids
}
