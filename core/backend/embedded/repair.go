package embedded

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/repair"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
)

// Repair fixes the problems that Verify reports. No gateway may have the store open. The original
// of every file that it replaces is kept in a quarantine directory, whose path is in
// Report.Quarantine. If Repair is interrupted, it can be run again. Run as root, it gives new files to
// the store's owner.
func Repair(ctx context.Context, cfg Config, opts Options) (Report, error) {
	s, err := offline(cfg, opts)
	if err != nil {
		return Report{}, err
	}
	if err := s.dir.Acquire(); err != nil {
		return Report{}, err
	}
	defer s.abandon() // closes whatever is still open, and unlocks the directory
	q, metadata := s.dir.Quarantine, repair.Metadata{Opener: s.metaOpener()}
	// First repair the metadata. If it is damaged, Plan returns a repaired copy in memory.
	repaired, err := metadata.Plan()
	if repaired != nil {
		err = metadata.Replace(repaired)
	}
	if err == nil {
		err = s.recoverState(ctx)
	}
	if err == nil {
		err = s.meta.Failure()
	}
	if err != nil {
		return Report{}, err
	}
	// Recovery has listed the problems. Move stray files, which belong to no log, to the quarantine.
	for _, p := range s.dir.Problems() {
		if p.Stray {
			if err := q.Move(p.Path); err != nil {
				return Report{}, err
			}
		}
	}
	// Rewrite the segments with damaged batches. The background goroutines are not started, so no
	// retention or compaction interferes.
	segments := repair.Segments{Quarantine: q, Checkpoints: s.checkpoints, Replacer: s.replacer}
	report, err := s.checkSegments(ctx, func(p *partition.Log, g segment.Segment) error { return segments.Repair(ctx, p, g) })
	if err != nil {
		return Report{}, err
	}
	if s.dir.FS.Exists(q.Dir) {
		report.Quarantine = q.Dir
	}
	err = s.shutDown()
	s.meta = nil // so that abandon does not close it again
	// Report old files that the store's owner cannot use, but do not change their owner. They may be links to files
	// elsewhere, which root must not give away.
	if problem := s.dir.CheckAccess(); problem != nil && err == nil {
		err = fmt.Errorf("%s: %s", problem.Path, problem.Description)
	}
	return report, err
}
