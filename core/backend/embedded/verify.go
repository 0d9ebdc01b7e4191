package embedded

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/durability"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/repair"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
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
	// Losses has the partitions that have lost their first records, until an operator accepts that. Such a loss
	// is also one of Problems until a start or a repair has recorded it.
	Losses []Problem
	// Quarantine is the directory in which Repair has kept damaged and stray files, or "" if it kept
	// none.
	Quarantine string
}

// Problem is something wrong with the files of a store.
type Problem struct {
	// Path is the file or directory.
	Path string
	// Description says what is wrong, and Action what Repair does about it.
	Description, Action string

	_ struct{} // forbids unkeyed literals, so that fields can be added
}

// Verify reads a whole store and changes nothing. No gateway may have the store open. Damage is not
// an error: the report lists it, with what Repair would do. The store may be read-only. Verify syncs its
// files, so a backup that has passed survives a power failure.
func Verify(ctx context.Context, cfg Config, opts Options) (Report, error) {
	s, err := offline(cfg, opts)
	if err != nil {
		return Report{}, err
	}
	s.dir.ReadOnly = true
	if err := s.dir.Acquire(); err != nil {
		return Report{}, err
	}
	defer s.abandon() // closes and unlocks the store without saving anything
	if problem := s.dir.CheckAccess(); problem != nil {
		s.dir.Report(*problem)
	}
	// If the metadata is damaged, Plan returns a file system in memory with a repaired copy. It
	// returns nil if the metadata is intact.
	files, err := repair.Metadata{Opener: s.metaOpener()}.Plan()
	if err != nil {
		return Report{}, err
	}
	if files == nil {
		files = s.dir.FS
	}
	// Open the metadata as a repair would leave it, and run recovery on it with s.load. kv.DryRun keeps
	// all writes in memory. The last argument of kv.Open is a callback for a full disk.
	m, err := kv.Open(s.dir.Join(volume.MetaDir), files, kv.DryRun, s.log, s.dir.Space.DeleteBallastFile)
	if err != nil {
		return Report{}, s.dir.Unreadable(err)
	}
	// Read the segments as the replay of the shared log would leave them.
	replayed, err := durability.Replayed(s.dir, m)
	if err != nil {
		m.Abandon()
		return Report{}, err
	}
	s.dir.FS = replayed
	if err := s.load(ctx, m); err != nil {
		return Report{}, err
	}
	return s.checkSegments(ctx, func(*partition.Log, segment.Segment) error { return nil })
}

// noConfigs is a Resolver that gives every topic an empty config, so that the store applies neither
// retention nor compaction.
type noConfigs struct{}

func (noConfigs) Resolve(map[string]string) topicconfig.Config { return topicconfig.Config{} }

// offline returns an existing store that will not be started. It collects the damage that it finds in a
// list, for the Report.
func offline(cfg Config, opts Options) (*Store, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.MustExist, opts.Log = false, zap.NewNop()
	s := New(cfg, noConfigs{}, opts)
	s.cfg.Sync = false // after New, which decides from it whether to trust the boot ID
	d := s.dir
	d.CollectProblems()
	if d.Vacant() {
		return nil, fmt.Errorf("storage.dir %s %w", cfg.Dir, volume.ErrNoStore)
	}
	return s, nil
}

// checkSegments reads every batch, calls onDamaged for each segment with invalid ones, and reports all
// problems that have been found.
func (s *Store) checkSegments(ctx context.Context, onDamaged func(*partition.Log, segment.Segment) error) (Report, error) {
	all := s.topics.All()
	counts, err := repair.CheckSegments(ctx, s.dir, all, onDamaged)
	if err != nil {
		return Report{}, err
	}
	report := Report{Topics: len(all), Segments: counts.Segments, Records: counts.Records, Losses: describeLostStarts(all)}
	for _, p := range s.dir.Problems() {
		report.Problems = append(report.Problems, Problem{Path: p.Path, Description: p.Description, Action: p.Action})
	}
	slices.SortStableFunc(report.Problems, func(a, b Problem) int { return cmp.Compare(a.Path, b.Path) })
	return report, nil
}
