package iggy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/google/uuid"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// This file implements mirror topics: read-only copies of another cluster's topics, with the same
// offsets.
//
// A promotion has two steps. The holder of the journal first removes the topic's source. Copied
// commits and partitions go through that gateway too, so a lock fences them. Then the leader of
// each partition stops imports (see package partition). A leader does that by itself before it
// serves the promoted topic, but one that has not seen the change yet would go on importing. The
// promotion therefore returns only when each partition's leader has confirmed it. A frozen leader
// confirms nothing: its successor does, and has by then fenced its late writes.

var (
	_ backend.Mirrors = (*Store)(nil)
	_ mirror.Store    = (*Store)(nil)
)

// mirrors is the part of a Store that concerns mirror topics.
type mirrors struct {
	store *Store
	// promoting is held whole while a topic's configs change, and in part by the changes that must
	// not outlast a promotion.
	promoting *semaphore.Weighted
}

// whole is the weight that excludes all other holders of mirrors.promoting.
const whole = math.MaxInt64

func newMirrors(s *Store) mirrors { return mirrors{s, semaphore.NewWeighted(whole)} }

// Import implements backend.Mirrors.
func (m mirrors) Import(ctx context.Context, imports []backend.Import) []backend.Imported {
	if err := m.store.leading(ctx); err != nil {
		return slices.Repeat([]backend.Imported{{Err: err}}, len(imports))
	}
	return m.store.logs.Import(ctx, imports)
}

// RaiseEpoch implements mirror.Store.
func (m mirrors) RaiseEpoch(ctx context.Context, id backend.Partition, source string, sourceEpoch int32) error {
	p, err := m.store.partition(ctx, id)
	if err != nil {
		return err
	}
	return p.RaiseEpoch(ctx, source, sourceEpoch)
}

// upToDate is Store.partition, except that a mirror first learns of a promotion that another gateway
// may have shown already. Whoever has seen one asks for the end of epoch 0, and relies on the response.
func (m mirrors) upToDate(ctx context.Context, id backend.Partition) (*partition.Partition, error) {
	p, err := m.store.partition(ctx, id)
	if err != nil || p.CheckWritable() == nil {
		return p, err
	}
	if err := m.store.mode.Sync(ctx); err != nil {
		return nil, unavailable(err)
	}
	return m.store.partition(ctx, id)
}

// WhileMirror implements mirror.Store.
func (m mirrors) WhileMirror(ctx context.Context, topic uuid.UUID, source string, change func() error) error {
	return m.whileMirrors(ctx, map[uuid.UUID]string{topic: source}, change)
}

// whileMirrors is WhileMirror for any number of topics, each with its source.
func (m mirrors) whileMirrors(ctx context.Context, sources map[uuid.UUID]string, change func() error) error {
	if len(sources) == 0 {
		return change()
	}
	o, err := m.store.owning(ctx)
	if err != nil {
		return err
	}
	if err := m.promoting.Acquire(ctx, 1); err != nil {
		return unavailable(err)
	}
	defer m.promoting.Release(1)
	for id, source := range sources {
		if t, err := o.catalog.TopicByID(ctx, id); err != nil || t.Config.MirrorSource != source {
			return cmp.Or(err, backend.ErrNotMirror)
		}
	}
	return change()
}

// sourcesOf returns the sources of the commits that are copied from one, by topic.
func sourcesOf(commits []backend.Commit) (sources map[uuid.UUID]string) {
	for _, c := range commits {
		if c.MirrorSource == "" {
			continue
		}
		if sources == nil {
			sources = map[uuid.UUID]string{}
		}
		sources[c.Partition.Topic] = c.MirrorSource
	}
	return sources
}

// alterTopic changes a topic's configs, and completes a promotion.
func (m mirrors) alterTopic(ctx context.Context, id uuid.UUID, change func(map[string]string) (map[string]string, error)) error {
	var before, after backend.Topic
	err := m.store.changeTopics(ctx, func(c *catalog.Catalog) (err error) {
		if err := m.promoting.Acquire(ctx, whole); err != nil {
			return unavailable(err)
		}
		defer m.promoting.Release(whole)
		if before, err = c.TopicByID(ctx, id); err != nil {
			return err
		}
		if err := c.AlterTopic(ctx, id, change); err != nil {
			return err
		}
		after, err = c.TopicByID(ctx, id)
		return err
	})
	// A promotion that is repeated after an error changes nothing, and its second step is still due.
	repeated := after.Config.BatchFormat && maps.Equal(before.Overrides, after.Overrides)
	if err != nil || after.Config.MirrorSource != "" || before.Config.MirrorSource == "" && !repeated {
		return err
	}
	if err := m.settle(ctx, after); err != nil {
		return fmt.Errorf("%w: the leaders of topic %s have not confirmed the change: %v", backend.ErrOutcomeUnknown, after.Name, err)
	}
	return nil
}

// announce gives the new partitions of a mirror their leader epochs before clients ask for them.
// After an error, their first use does it.
func (m mirrors) announce(ctx context.Context, id uuid.UUID) {
	if t, err := m.store.TopicByID(ctx, id); err == nil && t.Config.MirrorSource != "" {
		_ = m.settle(ctx, t)
	}
}

// settleCall is partition.Logs.Settle on the leader of some partitions.
const settleCall peer.Method[settleRequest, peer.Empty] = "iggy.SettleMirror"

type settleRequest struct {
	Partitions []backend.Partition
	Mirrored   bool
}

// settle returns when the leader of each partition knows whether the topic is a mirror, and has
// acted on it.
func (m mirrors) settle(ctx context.Context, t backend.Topic) error {
	s, mirrored := m.store, t.Config.MirrorSource != ""
	partitions := make([]backend.Partition, t.Partitions)
	for i := range t.Partitions {
		partitions[i] = backend.Partition{Topic: t.ID, Index: i}
	}
	if s.Roles() == nil {
		return s.logs.Settle(ctx, partitions, mirrored)
	}
	route := scaleout.Router{Roles: s.Roles(), Peers: s.opts.ScaleOut.Peers, Timeout: s.cfg.RequestTimeout, Wait: scaleout.MoveTime}
	return route.Each(ctx, partitions, func(node int32, led []backend.Partition) error {
		_, err := scaleout.Send(ctx, route, node, settleCall, settleRequest{led, mirrored})
		return err
	})
}

// settle handles settleCall.
func (g *gateway) settle(ctx context.Context, r settleRequest) (peer.Empty, error) {
	if !g.leader.started() {
		return peer.Empty{}, backend.ErrNotLeader
	}
	if err := g.member.Sync(ctx); err != nil {
		return peer.Empty{}, err
	}
	return peer.Empty{}, g.leader.logs.Settle(ctx, r.Partitions, r.Mirrored)
}
