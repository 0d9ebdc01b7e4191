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

// This file implements mirror topics: read-only copies of another cluster's topics, with the same offsets. A mirror's
// records are "imported" from its source. A "promotion" turns it into an ordinary topic, and nothing from the source
// may be stored after that has returned.
//
// A promotion has two steps:
//
//  1. The holder of the journal removes the source from the topic's configs. Offset commits and new partitions that are
//     copied from the source go through that gateway too, so a lock, mirrors.promoting, keeps them out.
//  2. The leader of each partition stops imports; see package partition. A leader does that by itself once it sees the
//     new configs, but one that has not seen them yet would go on importing. So the promotion returns only when each
//     partition's leader has confirmed it; see settle. A frozen leader confirms nothing. Its successor does, and has by
//     then fenced the frozen one's late writes.

var (
	_ backend.Mirrors = (*Store)(nil)
	_ mirror.Store    = (*Store)(nil)
)

// mirrors is the part of a Store that concerns mirror topics.
type mirrors struct {
	store *Store
	// promoting is a read-write lock whose wait can be canceled. A change of a topic's configs, which may be a
	// promotion, takes the whole weight. A change that is copied from a source takes a weight of 1.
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

// upToDate is like Store.partition, but for a mirror, it first waits until this gateway has the latest configs. Another
// gateway may already have shown the topic as promoted. A client that has seen that asks for the end of leader epoch 0,
// and relies on the response, so this gateway must not answer as if the topic were still a mirror.
func (m mirrors) upToDate(ctx context.Context, id backend.Partition) (*partition.Partition, error) {
	p, err := m.store.partition(ctx, id)
	// A writable partition is no mirror.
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

// whileMirrors runs change if each of the topics is still a mirror of the given source, and keeps promotions out until
// change returns. Otherwise it returns backend.ErrNotMirror.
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

// sourcesOf returns, by topic, the source of those commits that are copied from a mirror's source.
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

// alterTopic changes a topic's configs. If that promotes a mirror, it also takes the promotion's second step.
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
	if err == nil && m.store.guardsStarts() && raisesRetention(before.Config, after.Config) {
		m.store.logs.SecureStarts(ctx, id)
	}
	// A promotion may have failed after its first step. Its retry then changes no config, but must still take the
	// second step. So any request that changes nothing in a batch topic, which every mirror is, counts as such a retry.
	repeated := after.Config.BatchFormat && maps.Equal(before.Overrides, after.Overrides)
	wasMirror, isMirror := before.Config.MirrorSource != "", after.Config.MirrorSource != ""
	promoted := !isMirror && (wasMirror || repeated)
	if err != nil || !promoted {
		return err
	}
	if err := m.settle(ctx, after); err != nil {
		return fmt.Errorf("%w: the leaders of topic %s have not confirmed the change: %v", backend.ErrOutcomeUnknown, after.Name, err)
	}
	return nil
}

// announce settles a mirror that has new partitions, which gives those their leader epochs before clients ask for them.
// It does nothing for other topics. After an error, a partition's first use has the same effect.
func (m mirrors) announce(ctx context.Context, id uuid.UUID) {
	if t, err := m.store.TopicByID(ctx, id); err == nil && t.Config.MirrorSource != "" {
		_ = m.settle(ctx, t)
	}
}

// settleCall runs partition.Logs.Settle on the gateway that leads the request's partitions.
const settleCall peer.Method[settleRequest, peer.Empty] = "iggy.SettleMirror"

type settleRequest struct {
	Partitions []backend.Partition
	Mirrored   bool
}

// settle returns when the leader of each of the topic's partitions has seen whether the topic is a mirror, and has
// begun or stopped imports accordingly.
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
