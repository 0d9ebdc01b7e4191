package iggy

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// A server that is killed between the writes of messages and of their index finds
// them in its log and not in its index. It gives their offsets out again, and the
// first message that it gives one to is found together with what lies in front of
// it: polls by offset refuse that, although this message is whole and may have
// been acknowledged. Polls by time do not look at it and show both.

const (
	// savedPerPartition is how many such messages are kept, and savedBytes how
	// large they may be; others are looked for again.
	savedPerPartition = 16
	savedBytes        = 1 << 20
)

// salvage returns the message at an offset that polls reject, if the driver can find it.
// An error says nothing about the message.
func (p *partition) salvage(ctx context.Context, offset int64, budget *int) (m message.Message, ok bool, err error) {
	if p.store.caps.TornWrites == nil {
		return m, false, nil
	}
	p.mu.Lock()
	start := p.start
	p.mu.Unlock()
	*budget -= 2
	m, ok, err = p.store.caps.TornWrites.Salvage(ctx, p.at, p.index, uint64(offset), uint64(start))
	return m, ok, p.pollError(err)
}

// save keeps a message that was salvaged, unless it is too large.
func (g *gaps) save(m message.Message) {
	if message.Size(&m) > savedBytes {
		return
	}
	// Not the reply that it is a part of.
	m.Payload = append([]byte(nil), m.Payload...)
	m.UserHeaders = append([]byte(nil), m.UserHeaders...)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.saved == nil {
		g.saved = map[int64]message.Message{}
	}
	for offset := range g.saved {
		if len(g.saved) < savedPerPartition {
			break
		}
		delete(g.saved, offset)
	}
	g.saved[offsetOf(&m)] = m
}

// next returns the first salvaged message from at on and before until.
func (g *gaps) next(at, until int64) (m message.Message, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for offset := range g.saved {
		if offset >= at && offset < until {
			m, ok, until = g.saved[offset], true, offset
		}
	}
	return m, ok
}
