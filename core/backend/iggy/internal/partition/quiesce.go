package partition

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
)

// quiesceGrace is how long Quiesce waits beyond the request timeout.
const quiesceGrace = 2 * time.Second

// Quiesce implements catalog.Partitions. It stops the sends to a topic until release is called, so that the topic can
// be deleted. Requests name their topic, so a send after that could reach a new topic of the same name.
//
// Quiesce waits for each writer's current attempt. If an attempt takes too long, Quiesce only blocks its further
// sends. If the server may still execute one of its requests, the error is backend.ErrUnavailable.
func (l *Logs) Quiesce(ctx context.Context, topic uuid.UUID) (release func(), err error) {
	t := (*l.topics.Load())[topic]
	if t == nil {
		return nil, backend.ErrUnknownTopic
	}
	ctx, cancel := context.WithTimeout(ctx, l.env.cfg.RequestTimeout+quiesceGrace)
	defer cancel()
	var locked, blocked []*recovery.Gate
	release = func() {
		for _, g := range locked {
			g.AttemptLock.Unlock()
		}
		for _, g := range blocked {
			g.UnblockSends()
		}
	}
	for _, p := range t.Partitions {
		g := p.gate
		if g.AttemptLock.Lock(ctx) == nil {
			locked = append(locked, g)
			continue
		}
		blocked = append(blocked, g)
		if !g.BlockSends() {
			release()
			return nil, fmt.Errorf("%w: topic %s cannot be deleted while a send to partition %d is in flight", backend.ErrUnavailable, t.Info.Name, p.Index)
		}
	}
	return release, nil
}
