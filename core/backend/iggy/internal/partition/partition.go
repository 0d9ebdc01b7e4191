package partition

import (
	"context"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/base"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/reader"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/reclaim"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/txn"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/writer"
)

// Partition is the log of one partition. It combines the parts that the package comment lists, and is safe for
// concurrent use.
type Partition struct {
	*part.Identity
	*reader.Reader
	*writer.Writer
	env *shared

	bounds   *bounds.Tracker
	hidden   *bounds.Hidden
	txns     *txn.Index
	loss     *recovery.LossHandler
	log      *stored.Log
	scanner  *stored.Scanner
	format   format.Format
	fencer   *fencer
	gate     *recovery.Gate
	cache    *batchcache.Partition
	stats    *topicStats
	segments *reclaim.Segments
	bases    *base.Store
	auditor  *auditor

	trimming part.Mutex // held while DeleteRecords moves the log start offset
	deferred deferredMarkers
	mirror   mirrorState
	shown    shownStart
}

// newPartition builds the parts from the bottom up, and loads their state from the journal. The log and the loss
// handler need each other, so some fields of the handler are set later.
func newPartition(env *shared, id backend.Partition, stats *topicStats) *Partition {
	at, index, caps, t := stats.At, uint32(id.Index), &env.caps, env.tenure
	remedy := remediesOf(caps)
	who := &part.Identity{
		ID: id, IggyTopic: at, Index: index, Journal: env.Meta, WhyReleased: t.refused, InvalidateTopic: func() { env.Catalog.Invalidate(id.Topic) },
		Log: env.Log.WithLazy(zap.String("stream", at.Stream), zap.String("topic", at.Name), zap.Uint32("partition", index)),
	}
	b := bounds.New(who, stats.kind.Numbering, stats.Stats, t.term, func() int32 { return t.epochs.Of(id.Topic) })
	p := &Partition{
		Identity: who, env: env, bounds: b, hidden: b.Hidden, txns: txn.Load(who, b, b.Hidden, b.Watchers, env.txns),
		gate: &recovery.Gate{AttemptLock: part.NewMutex()}, cache: env.Cache.NewPartition(), stats: stats, trimming: part.NewMutex(),
	}
	p.loss = &recovery.LossHandler{
		Partition: who, Bounds: b, Checkpoint: b.Checkpoint, Hidden: b.Hidden, Watchers: b.Watchers,
		Txns: p.txns, Incarnations: remedy.incarnations, AcceptTruncation: env.cfg.AcceptTruncation, Outlived: &env.outlived,
		CheckpointLock: env.checkpointing, DropCachedRecords: func() { p.DropCachedRecords() }, ReplaceCompaction: cleanerLog{p}.SaveState,
		CheckTopicExists: func(ctx context.Context) error {
			who.InvalidateTopic()
			return env.Catalog.CheckPartition(ctx, id)
		},
		RaiseEpoch: func(ctx context.Context) error { return env.raiseEpoch(ctx, id, 0) },
	}
	p.deferred.writing, p.mirror.busy, p.shown.busy = part.NewMutex(), part.NewMutex(), part.NewMutex()
	p.deferred.unchecked.Store(1) // an earlier leader may have deferred markers
	p.log = &stored.Log{
		Partition: who, Server: env.Server, Barrier: remedy.barrier, StaleReads: caps.StaleReads, LimitedPolls: caps.LimitedPolls,
		SparseOffsets: caps.SparseOffsets, DenseIfSynced: caps.DenseIfSynced, CrashKeepsOffsets: caps.CrashKeepsOffsets,
		LastConnection: env.LastConnection, FailedReads: env.FailedReads, Clock: env.cfg.Clock, Bounds: b, Hidden: b.Hidden, Sizes: b.Sizes, Loss: p.loss,
	}
	b.Log = p.log
	damage := &stored.Damage{
		Partition: who, Hidden: b.Hidden, IggyLog: p.log, Salvager: remedy.salvager, Skipped: &env.skipped,
	}
	p.scanner = &stored.Scanner{Partition: who, Hidden: b.Hidden, Sizes: b.Sizes, IggyLog: p.log, Damage: damage, MaxReplyBytes: env.cfg.MaxReplyBytes}
	filterMemory := env.formats.FilterMemory(who.ID)
	p.format = stats.kind.New(format.Deps{
		Shared: env.formats, Bounds: b, Hidden: b.Hidden, History: b.History, Sizes: b.Sizes,
		IggyLog: p.log, Scanner: p.scanner, Layout: caps.Layout, Memory: filterMemory, Stamps: t.term.Stamps(),
		AheadRoom: env.Cache.AheadRoom,
	})
	p.bases = &base.Store{Partition: who, Server: env.Server, Listing: stats.bases, Memory: filterMemory}
	if caps.StaleReads {
		p.bases.Barrier = remedy.barrier
	}
	p.segments = &reclaim.Segments{
		Partition: who, Server: env.Server, Caps: *caps, Bounds: b, Hidden: b.Hidden, IggyLog: p.log, Offsets: p.format, Gate: p.gate,
		LastConnection: env.LastConnection, Now: env.Now,
	}
	p.auditor = &auditor{
		who: who, env: env, bounds: b, hidden: b.Hidden, sizes: b.Sizes, audits: b.Audits, saved: b.Checkpoint, loss: p.loss,
		sparse: caps.SparseOffsets && !p.format.IsBatchFormat(), keepStart: p.keepStart, busy: part.NewMutex(),
	}
	p.log.Deletions = returnedSegments{p.auditor, p.log}
	p.loss.IggyLog, p.loss.Format, p.loss.Bases, p.loss.WarnOfDeletedSegments = p.log, p.format, p.bases, p.auditor.reportOverrun
	p.loss.Init()
	suspension := &recovery.Suspension{Partition: who, Bounds: b, FailedWrites: remedy.failedWrites, DiskGuard: env.Guard, Tasks: env.Tasks}
	p.fencer = &fencer{
		who: who, bounds: b, hidden: b.Hidden, log: p.log, loss: p.loss, suspension: suspension,
		term: t.term, barrier: remedy.barrier, acquired: t.acquired, busy: part.NewMutex(),
	}
	p.fencer.ready.Store(!t.term.Fences())
	p.Reader = reader.New(reader.Deps{
		Partition: who, Format: p.format, Shared: env.readers,
		Bounds: b, Hidden: b.Hidden, History: b.History, Skew: b.Skew, Sizes: b.Sizes, Watchers: b.Watchers, Stats: stats.Stats,
		IggyLog: p.log, Scanner: p.scanner, Bases: p.bases, Txns: p.txns, Cache: p.cache, Tasks: env.Tasks, PollBytes: caps.PollBytes,
	})
	p.Writer = writer.New(writer.Deps{
		Shared: env.writers, Format: p.format, Bases: p.bases, Caps: *caps, Txns: p.txns, Envelopes: &stats.envelopes, Tasks: env.Tasks, ProducerIDs: env.ProducerIDs,
		Bounds: b, LeaderEpochs: b.History, TimestampSkew: b.Skew, Sizes: b.Sizes, Watchers: b.Watchers,
		Deps: recovery.Deps{
			Partition: who, Server: env.Server, Bounds: b, Hidden: b.Hidden, IggyLog: p.log, Scanner: p.scanner, Suspension: suspension,
			Gate: p.gate, Cache: p.cache, EnsureFence: p.fencer.fence, StampsFenceEpoch: t.term.Stamps(), SoleAppender: env.cfg.SoleWriter && !t.term.Fences(), TornResendCount: &env.resent,
		},
	})
	return p
}

// Bounds returns the current bounds that Kafka clients see.
func (p *Partition) Bounds(ctx context.Context) (backend.Bounds, error) { return p.CurrentBounds(ctx) }

// CachedBounds returns the last known bounds that Kafka clients see, without a request.
func (p *Partition) CachedBounds() backend.Bounds { return p.bounds.Visible() }

// close ends a partition that was deleted, or that this gateway no longer leads.
func (p *Partition) close(deleted bool) {
	cause := backend.ErrNotLeader
	if deleted {
		cause = backend.ErrUnknownTopic
		p.SetTopic(nil)
	}
	if t := p.env.tenure; t.acquired {
		p.refuse(cause)
		t.end()
	}
	p.env.Guard.Resume(p.ID)
	p.DropCachedRecords()
}
