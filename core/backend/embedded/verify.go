package embedded

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/wal"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// This file checks a store for damage while no gateway runs. Verify runs the same recovery as a
// normal start without writing to the disk, and then reads every record batch.

// Report is the result of Verify or Repair.
type Report struct {
	Topics, Segments int
	// Records counts the intact records.
	Records int64
	// Problems is sorted by path.
	Problems []Problem
	// Quarantine is the directory in which Repair has kept damaged and stray files, or "" if it kept
	// none.
	Quarantine string
}

// Verify reads a whole store and changes nothing. No gateway may have the store open. Damage is not
// an error: the report lists it, with what Repair would do.
func Verify(ctx context.Context, cfg Config, opts Options) (Report, error) {
	s, err := lockOffline(cfg, opts)
	if err != nil {
		return Report{}, err
	}
	defer s.abandon() // closes and unlocks the store without saving anything
	// If the metadata is damaged, plan returns a file system in memory with a repaired copy. It
	// returns nil if the metadata is intact.
	files, err := metaRepair{s.metaOpener()}.plan()
	if err != nil {
		return Report{}, err
	}
	if files == nil {
		files = s.dir.fs
	}
	// Read the segments as the replay of the shared log would leave them.
	shared := wal.New(s.dir.fs, s.dir.sharedLogPath(), wal.Options{})
	if _, err := s.dir.loadSharedLog(shared); err != nil {
		return Report{}, err
	}
	s.dir.fs = shared.View(s.dir.segmentPath)
	// Open the metadata as a repair would leave it, and run recovery on it with s.load. dryRun keeps
	// all writes in memory. The last argument of openMeta is a callback for a full disk.
	m, err := openMeta(s.dir.fs.PathJoin(s.dir.path, metaDir), files, dryRun, s.log, s.dir.space.deleteBallastFile)
	if err != nil {
		return Report{}, s.dir.unreadable(err)
	}
	if err := s.load(ctx, m); err != nil {
		return Report{}, err
	}
	return checkSegments(ctx, s.dir, s.topics.all(), func(*partition, *segment) error { return nil })
}

// noConfigs is a Resolver that gives every topic an empty config, so that the store applies neither
// retention nor compaction.
type noConfigs struct{}

func (noConfigs) Resolve(map[string]string) topicconfig.Config { return topicconfig.Config{} }

// lockOffline locks the data directory, and returns a store that has not been started. That store
// collects the damage that it finds in a list, for the Report.
func lockOffline(cfg Config, opts Options) (*Store, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.MustExist, opts.Log = false, zap.NewNop()
	s := New(cfg, noConfigs{}, opts)
	s.cfg.Sync = false // after New, which decides from it whether to trust the boot ID
	d := s.dir
	d.problems = &problemList{}
	if d.vacant() {
		return nil, fmt.Errorf("storage.dir %s %w", cfg.Dir, errNoStore)
	}
	return s, d.acquire()
}

// checkSegments reads every batch, and calls onDamaged for each segment that has invalid batches.
func checkSegments(ctx context.Context, dir *dataDir, topics []*topic, onDamaged func(*partition, *segment) error) (Report, error) {
	report := Report{Topics: len(topics)}
	for _, t := range topics {
		for _, p := range *t.partitions.Load() {
			if p.failure != nil {
				return Report{}, p.failure
			}
			for _, g := range slices.Clone(p.segments) {
				report.Segments++
				hasDamage := false
				err := p.scanSegment(ctx, g, indexEntry{offset: g.base}, func(b *record.Batch) error {
					report.Records += int64(b.Count)
					return nil
				}, func(bad *damage) {
					hasDamage = true
					dir.report(p.newProblem(g.name, bad.String(), "rewrite the segment without these offsets; keep the original in "+quarantineDir))
				})
				if err == nil && hasDamage {
					err = onDamaged(p, g)
				}
				if err != nil {
					return Report{}, fmt.Errorf("%s: %w", g.name, err)
				}
			}
		}
	}
	report.Problems = dir.problems.all
	slices.SortStableFunc(report.Problems, func(a, b Problem) int { return cmp.Compare(a.Path, b.Path) })
	return report, nil
}

// scanSegment calls onBatch for each valid batch and onDamage for each invalid
// range of a segment, in order, beginning at an index entry.
func (p *partition) scanSegment(ctx context.Context, g *segment, from indexEntry, onBatch func(*record.Batch) error, onDamage func(*damage)) error {
	file, err := p.fs.Open(g.name)
	if err != nil {
		return err
	}
	defer file.Close()
	// Scan up to the segment's size in bytes. All offsets in the segment are below g.next.
	in := newScanner(file, g, g.size, from, g.next)
	defer in.release()
	for {
		// b is the next intact batch, and has no Bytes at the end. bad is any damage before it.
		b, bad, err := in.next()
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if bad != nil {
			onDamage(bad)
		}
		if b.Bytes == nil {
			return nil
		}
		if err := onBatch(&b); err != nil {
			return err
		}
	}
}
