package partition

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// This file notices when Iggy has lost the first records of a log. Iggy does not say why segments are gone, so a loss
// looks like retention. The "audit" (logstart.Audit) remembers the position before which everything that is missing is
// accounted for. When the start of the log moves beyond that position, the audit judges whether the topic's limits or
// a Kafka request allowed it. If so, the audit accounts for the new start. If not, the auditor stores the missing offsets
// in the journal, and they are reported until the records are back or an operator accepts the loss.

const (
	// maxSegmentBytes is the largest segment size that Iggy allows. A segment exceeds its size by the send
	// that fills it, which has at most maxSendBytes.
	maxSegmentBytes = 1 << 30
	maxSendBytes    = 64 << 20
)

// auditBounds is what an auditor needs of a bounds.Tracker.
type auditBounds interface {
	Snapshot() bounds.Snapshot
	VisibleAt(bounds.Snapshot) backend.Bounds
	EndConfirmedAt(bounds.Snapshot) time.Time
}

// auditor gathers the facts for the logstart.Audit of one partition, and stores its results. A partition that has lost
// its first records is still served: no offset is used twice, and refusing the other records would bring nothing back.
type auditor struct {
	who    *part.Identity
	env    *shared
	bounds auditBounds
	hidden *bounds.Hidden
	sizes  *bounds.Sizes
	audits *bounds.Audits
	// saved builds the journal changes that store the audit.
	saved  *bounds.Checkpoint
	loss   *recovery.LossHandler
	sparse bool // the server may skip Kafka offsets, which then look like missing records
	// keepStart is Partition.keepStart.
	keepStart func(ctx context.Context, start int64, truncations int) error

	busy part.Mutex // held while a loss is examined or accepted
}

// configure tells the audit the retention limits that the topic now has in Iggy.
func (a *auditor) configure(t *catalog.Topic) {
	var limits logstart.Limits
	if ms := catalog.RetentionMs(t.Retention); ms >= 0 {
		limits.Ms = max(ms, 1)
	}
	// A MaxSize of 0 asks for the server's default, with which server 0.8 deletes every sealed segment. Nobody has
	// allowed that, so it does not count as a limit.
	if bytes := catalog.RetentionBytes(t.Retention, t.Info.Partitions); bytes >= 0 && t.Retention.MaxSize != 0 {
		limits.Bytes = max(bytes-bytes/10, 1) // server 0.8 deletes down to 90%
	}
	a.audits.Change(func(audit *logstart.Audit) { audit.Configure(limits, time.Now()) })
}

// facts returns the facts for the audit that need no request. ok is false if the log's bounds are not known.
func (a *auditor) facts(audit *logstart.Audit) (_ logstart.Facts, ok bool) {
	s, t := a.bounds.Snapshot(), a.who.Topic()
	if t == nil || !s.BoundsKnown() || !s.OffsetsKnown() {
		return logstart.Facts{}, false
	}
	// Read the compaction state after the bounds. A deletion is allowed before it happens, so in this order the state
	// includes whatever allowed the deletions that the bounds show.
	state, now := a.hidden.Compaction.Load(), a.env.Now()
	f := logstart.Facts{
		Seen: s.Seen, Now: now, Sparse: a.sparse, End: s.Tail.Offset, EndAt: now.Add(-time.Since(a.bounds.EndConfirmedAt(s))),
	}
	first := s.Lineage.First
	// The message at the start is known from a poll, which gave it a size, or else from the lineage.
	f.HasFirst = s.First.Size > 0 || first.Known() && first.Position == s.Start
	if clock := a.env.cfg.Clock; clock.Reliable() {
		f.OldestMs = clock.LocalMs(cmp.Or(s.First.Appended, t.CreatedAt()))
	}
	// The audit has already accounted for this start, so the remaining facts are not needed.
	if s.Start <= audit.Position {
		return f, true
	}
	f.Pin = a.status().Pin
	f.Needed = state.NextVisible(max(audit.Offset, a.hidden.TrimmedStart.Load(), state.Start()))
	// Nothing needed is missing if the deleted positions were a gap, which has no records. If the partition has had a
	// base, package loss judges whether records are missing between the base and the log.
	if readable, _ := a.hidden.Gaps.After(audit.Position); readable >= s.Start || state.Base() != (rewrite.Base{}) {
		f.Needed = s.Head.Offset
	}
	return f, true
}

// status returns the partition's cleanup status from the journal.
func (a *auditor) status() metastore.Cleanup { return metastore.ReadCleanup(a.who.Journal, a.who.ID) }

// advance judges the known start. If nothing is missing, the audit accounts for that start, and otherwise advance returns
// the missing offsets. The function more, unless it is nil, adds facts. advance sends no request.
func (a *auditor) advance(more func(*logstart.Facts)) (missing logstart.Missing) {
	a.audits.Change(func(audit *logstart.Audit) {
		f, ok := a.facts(audit)
		if !ok {
			return
		}
		if more != nil {
			more(&f)
		}
		missing = audit.Judge(f)
		if !missing.Any() {
			audit.AccountFor(f)
		}
	})
	return missing
}

// settled reports whether all that is missing before the known start is either allowed or stored as a loss.
func (a *auditor) settled() bool {
	audit := a.audits.Get()
	f, ok := a.facts(&audit)
	return ok && !audit.Judge(f).Any()
}

// check stores a loss at the known start of the log, or removes a stored loss whose records are back. It usually
// sends no request.
func (a *auditor) check(ctx context.Context) error {
	if err := a.keepExpiredStart(ctx); err != nil {
		return err
	}
	if !a.advance(nil).Any() && !a.restored() {
		return nil
	}
	if err := a.busy.Lock(ctx); err != nil {
		return err
	}
	defer a.busy.Unlock()
	if !a.restored() {
		return a.examine(ctx)
	}
	a.audits.Change((*logstart.Audit).Restart)
	a.advance(nil)
	// Save the restarted audit before the loss is removed. With the old audit, a later leader would overlook the same
	// loss on the node that still lacks the records.
	if err := a.save(ctx); err != nil {
		return err
	}
	return a.who.Journal.ChangeCleanup(ctx, a.who.ID, func(c *metastore.Cleanup) { c.Missing = logstart.Missing{} })
}

// keepExpiredStart is for clusters, whose nodes each delete by themselves, so that the start can move back when
// another node takes over. It stores the current start in the journal once the first record there has expired. All
// records before it are older, so they have expired too, whatever has removed them.
func (a *auditor) keepExpiredStart(ctx context.Context) error {
	if !a.env.caps.StaleReads {
		return nil
	}
	s, t := a.bounds.Snapshot(), a.who.Topic()
	// Do nothing if the start or its append time is unknown, or if the journal has that start already.
	if t == nil || !s.BoundsKnown() || !s.OffsetsKnown() || s.First.Appended == 0 || s.Head.Offset <= a.hidden.TrimmedStart.Load() {
		return nil
	}
	if !a.hasExpired(ctx, t, s.First.Appended) {
		return nil
	}
	// Store the visible start, which is lower than the head if there is a base.
	return a.keepStart(ctx, a.bounds.VisibleAt(s).Start, s.TruncationCount)
}

// hasExpired reports whether a message with an append time is older than the topic's retention.ms. It returns false if
// the clock cannot be relied on.
func (a *auditor) hasExpired(ctx context.Context, t *catalog.Topic, appended uint64) bool {
	limit, clock := catalog.RetentionMs(t.Retention), a.env.cfg.Clock
	return limit >= 0 && clock.Confirm(ctx) && a.env.Now().UnixMilli()-clock.LocalMs(appended) > limit
}

// save stores the audit without waiting for the next checkpoint.
func (a *auditor) save(ctx context.Context) error {
	return a.env.checkpointing.Exclusively(ctx, func() error { return a.who.Journal.CommitAll(ctx, a.saved.UnsavedLineage()) })
}

var errMissing = errors.New("compaction waits until the partition's first records are restored, or given up with topics accept-loss")

// admitCleaner returns an error if a compacted log has a reported loss at its start. A compaction pass would store the
// present start as the log start offset. That would make the loss look intended, and hide the records if they came
// back.
func (a *auditor) admitCleaner(ctx context.Context) error {
	err := a.check(ctx)
	if t := a.who.Topic(); err == nil && t != nil && t.Info.Config.Compact && a.status().Missing.Any() {
		return errMissing
	}
	return err
}

// restored reports whether the log has the missing records again, from a backup or on another node.
func (a *auditor) restored() bool {
	s, missing := a.bounds.Snapshot(), a.status().Missing
	return s.KnowsHead() && missing.Restored(s.Head.Offset, a.hidden.TrimmedStart.Load())
}

// examine is called when records seem to be missing. It asks the server for everything else that could explain that,
// and stores a loss if nothing does.
func (a *auditor) examine(ctx context.Context) error {
	// A native client may have lowered the limits, and the journal may have lost the commit of a base.
	if err := cmp.Or(a.loss.CheckTopicExists(ctx), a.loss.CheckBase(ctx), a.loss.PollBounds(ctx)); err != nil {
		return err
	}
	s := a.bounds.Snapshot()
	size, err := a.measure(ctx, s.Start)
	if err != nil {
		return err
	}
	// In a cluster, a start that the size limit explains is stored, because the cleaner of the next node to serve the
	// partition may not have deleted as much yet.
	if a.env.caps.StaleReads && size.full && s.KnowsHead() {
		if err := a.keepStart(ctx, s.Head.Offset, s.TruncationCount); err != nil {
			return err
		}
	}
	offset, pinned, err := a.serverPin(ctx)
	if err != nil {
		return err
	}
	missing := a.advance(func(f *logstart.Facts) {
		f.Bytes = size.before
		if pinned {
			f.Pin.Recover(offset, f.Start)
		}
	})
	if !missing.Any() {
		return nil
	}
	return a.report(ctx, missing)
}

// serverPin returns the pin as the server has it. See package reclaim.
func (a *auditor) serverPin(ctx context.Context) (offset uint64, stored bool, err error) {
	if a.env.caps.Segments == nil {
		return 0, false, nil
	}
	return a.env.caps.Segments.Pinned(ctx, a.who.IggyTopic, a.who.Index)
}

// logSize is what the server's statistics say about a log whose start has moved.
type logSize struct {
	// before estimates the size of the log before its last segment was deleted; see logstart.Facts.Bytes. It errs on
	// the high side, to avoid a false alarm.
	before int64
	// full is true if the log is still as large as Iggy's cleaner leaves it under the current size limit. In doubt it
	// is false, because true makes the auditor hide the missing records for good.
	full bool
}

// measure returns the size of a log that begins at start, or the zero value if it has had no size limit.
func (a *auditor) measure(ctx context.Context, start message.Position) (logSize, error) {
	t := a.who.Topic()
	switch {
	// The partition is deleted, or has had no size limit.
	case t == nil, a.audits.Get().Limits.Bytes == 0:
		return logSize{}, nil
	case a.env.caps.RetentionFaults && t.Info.Partitions > 1: // the limit is for all partitions, whose past sizes are unknown
		return logSize{before: math.MaxInt64}, nil
	}
	details, err := a.env.Server.Topic(ctx, a.who.IggyTopic)
	if err != nil {
		return logSize{}, err
	}
	for _, d := range details.Partitions {
		if d.Id == a.who.Index {
			end, size, messages := int64(d.CurrentOffset)+1, int64(d.SizeBytes), int64(d.MessagesCount) // #nosec G115 -- no log is that large
			segment := cmp.Or(t.SegmentSize(), maxSegmentBytes)
			// The statistics may be from a node that lags, or from one that still has the missing records.
			// unseen estimates the bytes of the known messages that they lack.
			unseen := max(int64(a.bounds.Snapshot().End)-end, 0) * a.sizes.MeanSize()
			withoutMissing := end-messages >= int64(start)
			return logSize{before: size + unseen + segment + maxSendBytes, full: withoutMissing && size >= leftByCleaner(t, segment)}, nil
		}
	}
	return logSize{}, backend.ErrUnknownPartition
}

// leftByCleaner returns the least size that a partition keeps when a cluster's node applies the size limit. The node's
// cleaner deletes whole segments, keeps the last sealed one, and treats a small limit as one segment plus one send.
func leftByCleaner(t *catalog.Topic, segment int64) int64 {
	limit := catalog.RetentionBytes(t.Retention, t.Info.Partitions)
	if limit < 0 || t.Retention.MaxSize == 0 {
		return math.MaxInt64
	}
	return max(limit-segment, segment, maxSendBytes)
}

// report stores a loss, and then lets the audit account for it.
func (a *auditor) report(ctx context.Context, missing logstart.Missing) error {
	now := a.env.Now()
	err := a.who.Journal.ChangeCleanup(ctx, a.who.ID, func(c *metastore.Cleanup) {
		if !a.who.Deleted() {
			c.Missing, c.Overrun = c.Missing.With(missing), now
		}
	})
	if err != nil {
		return err
	}
	a.who.Log.Error("Iggy has lost the first records of a partition: neither the topic's configs nor a Kafka request allowed their deletion; "+
		a.env.caps.RepairFirst(missingStart.Remedy),
		zap.Int64("first", missing.From), zap.Int64("last", missing.To-1))
	a.advance(func(f *logstart.Facts) { f.Needed = max(f.Needed, missing.To) })
	return nil
}

// reportOverrun warns operators that Iggy has deleted segments of a rewritten partition beyond its pin. Package loss
// refuses the partition in that case.
func (a *auditor) reportOverrun(ctx context.Context) {
	now := a.env.Now()
	if a.status().RecentlyOverrun(now) {
		return
	}
	err := a.who.Journal.ChangeCleanup(ctx, a.who.ID, func(c *metastore.Cleanup) { c.Overrun = now })
	a.who.Log.Error("Iggy has deleted segments that the gateway's consumer offset should have kept, so records may be lost; that offset was lost or removed. Restore a backup",
		zap.Int64("first_position", int64(a.bounds.Snapshot().Start)), zap.Error(err))
}

// pending returns the loss at the start of the log that nobody has accepted yet, if there is one.
func (a *auditor) pending(ctx context.Context) (backend.Loss, error) {
	err := a.check(ctx)
	return lossOf(a.status().Missing), err
}

func lossOf(m logstart.Missing) backend.Loss { return problem.LostStart(m.From, m.To) }

// accept ends the report of a loss at the start of the log. It saves the audit first, because the next leader would
// otherwise find the same loss again.
func (a *auditor) accept(ctx context.Context, principal string) (none backend.Loss, _ error) {
	if err := a.check(ctx); err != nil {
		return none, err
	}
	if err := a.busy.Lock(ctx); err != nil {
		return none, err
	}
	defer a.busy.Unlock()
	missing := a.status().Missing
	if !missing.Any() {
		return none, nil
	}
	if err := a.save(ctx); err != nil {
		return none, err
	}
	err := a.who.Journal.ChangeCleanup(ctx, a.who.ID, func(c *metastore.Cleanup) { c.Missing, c.Overrun = logstart.Missing{}, time.Time{} })
	if err != nil {
		return none, err
	}
	a.who.Log.Warn("an operator has accepted the loss of the first records of a partition",
		zap.Int64("first", missing.From), zap.Int64("last", missing.To-1), zap.String("principal", principal))
	return lossOf(missing), nil
}
