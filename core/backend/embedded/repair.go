package embedded

import (
	"context"
	"io"

	"github.com/iggykafka/gateway/core/record"
)

// Repair fixes the problems that Verify reports. No gateway may have the store open. The original
// of every file that it replaces is kept in a quarantine directory, whose path is in
// Report.Quarantine. If Repair is interrupted, it can be run again.
func Repair(ctx context.Context, cfg Config, opts Options) (Report, error) {
	s, err := lockOffline(cfg, opts)
	if err != nil {
		return Report{}, err
	}
	defer s.abandon() // closes whatever is still open, and unlocks the directory
	q, metadata := s.dir.quarantine, metaRepair{s.metaOpener()}
	// First repair the metadata. If it is damaged, plan returns a repaired copy in memory.
	repaired, err := metadata.plan()
	if repaired != nil {
		err = metadata.replaceMeta(repaired)
	}
	if err == nil {
		err = s.recoverState(ctx)
	}
	if err == nil {
		err = s.meta.failure()
	}
	if err != nil {
		return Report{}, err
	}
	// Recovery has listed the problems. Move stray files, which belong to no log, to the quarantine.
	for _, p := range s.dir.problems.all {
		if p.stray {
			if err := q.move(p.Path); err != nil {
				return Report{}, err
			}
		}
	}
	// Rewrite the segments with damaged batches. The background goroutines are not started, so no
	// retention or compaction interferes.
	report, err := checkSegments(ctx, s.dir, s.topics.all(), func(p *partition, g *segment) error { return s.replacer.repair(ctx, p, g) })
	if err != nil {
		return Report{}, err
	}
	if exists(s.dir.fs, q.dir) {
		report.Quarantine = q.dir
	}
	err = s.shutDown()
	s.meta = nil // so that abandon does not close it again
	return report, err
}

// repair replaces a segment with a copy of its intact batches, in the same crash-safe way as
// compaction replaces segments. The original is kept in the quarantine directory.
func (r *segmentReplacer) repair(ctx context.Context, p *partition, g *segment) error {
	if g == p.last() { // the last segment cannot be replaced, so begin a new one first
		if _, err := p.roll(r.clock.ms()); err != nil {
			return err
		}
	}
	// Write the partition's checkpoint to the metadata store before the segment changes. The
	// argument 0 is the number of bytes appended, and false says that the segment files have not
	// been synced.
	r.checkpoints.markDirty(p, 0)
	if err := r.checkpoints.save([]*partition{p}, false); err != nil {
		return err
	}
	if _, err := r.dir.quarantine.keep(g.name); err != nil {
		return err
	}
	// Compaction replaces a group of segments with one new segment. Here the group is only g.
	group := []*segment{g}
	out := r.newReplacement(p, group)
	return r.rewrite(p, group, out, func(w io.Writer) error { return copyIntact(ctx, p, g, out, w) })
}

// copyIntact writes the intact batches of g to w, and records them in the new segment out. If the
// last batches of g are damaged, it writes empty batches for their offsets, so that out ends at the
// same offset as g.
func copyIntact(ctx context.Context, p *partition, g, out *segment, w io.Writer) error {
	var epoch int32
	put := func(b *record.Batch) error {
		out.addBatch(b)
		epoch = b.LeaderEpoch
		_, err := w.Write(b.Bytes)
		return err
	}
	// Scan from the start of the segment. put copies each intact batch, and damaged ranges are
	// ignored.
	err := p.scanSegment(ctx, g, indexEntry{offset: g.base}, put, func(*damage) {})
	// The empty batches get the leader epoch of the last intact batch. If there was none, use the
	// epoch of the record after this segment, because epochs must not decrease along the log.
	if err == nil && out.size == 0 {
		epoch, err = p.epochAt(max(g.next, p.start))
	}
	for err == nil && out.next < g.next {
		b := emptyBatch(out.next, g.next, epoch)
		err = put(&b)
	}
	return err
}
