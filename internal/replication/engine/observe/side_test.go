package observe

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

var errRead = errors.New("the read has failed")

// fakeSide has one partition.
type fakeSide struct {
	LogReader
	// log has a word for each offset: "k=v", the tombstone "k", the keyless "=v", the aborted "~k=v",
	// "_" for a gap, "#" below the log start offset, and "!" for a damaged batch. "''=v" has the empty key.
	log      []string
	policy   string
	epochEnd int64
	deleted  bool
	// before, unless nil, precedes each call, and can fail it.
	before func() error
	scans  int
}

func sidesOf(source, target string) (c Comparer, from, to *fakeSide) {
	from, to = &fakeSide{log: strings.Fields(source)}, &fakeSide{log: strings.Fields(target)}
	return Comparer{from, to}, from, to
}

func (f *fakeSide) call() error {
	if f.before == nil {
		return nil
	}
	return f.before()
}

func (f *fakeSide) bounds() cluster.Bounds {
	b := cluster.Bounds{LastStable: int64(len(f.log)), End: int64(len(f.log))}
	for b.Start < b.End && f.log[b.Start] == "#" {
		b.Start++
	}
	return b
}

func (f *fakeSide) Bounds(context.Context, []cluster.Partition) (map[cluster.Partition]cluster.Bounds, error) {
	if err := f.call(); err != nil || f.deleted {
		return nil, err
	}
	return map[cluster.Partition]cluster.Bounds{{}: f.bounds()}, nil
}

func (f *fakeSide) DescribeTopic(context.Context, string) (cluster.Description, error) {
	return cluster.Description{Effective: cluster.Configs{"cleanup.policy": f.policy}}, f.call()
}

func (f *fakeSide) LookUpEpochEnds(_ context.Context, lookups []*cluster.EpochLookup) {
	for _, l := range lookups {
		l.End, l.Err = f.epochEnd, f.call()
	}
}

func (f *fakeSide) ScanEach(ctx context.Context, ranges []cluster.Range, isolation cluster.Isolation) (errs []error) {
	for _, r := range ranges {
		errs = append(errs, f.Scan(ctx, r.From, r.End, isolation, r.Visit))
	}
	return errs
}

func (f *fakeSide) ScanCommitted(ctx context.Context, from cluster.Read, end int64, _ cluster.Bounds, visit func(*cluster.Record) bool) error {
	return f.Scan(ctx, from, end, cluster.Committed, visit)
}

func (f *fakeSide) Scan(_ context.Context, from cluster.Read, end int64, isolation cluster.Isolation, visit func(*cluster.Record) bool) error {
	f.scans++
	if err := f.call(); err != nil {
		return err
	}
	for offset := from.Offset; offset < end; offset++ {
		switch word, aborted := strings.CutPrefix(f.log[offset], "~"); {
		case word == "!":
			return &cluster.BatchError{Offset: offset, Next: offset + 1, Cause: errRead}
		case word == "_", word == "#", aborted && isolation == cluster.Committed:
		case !visit(recordOf(offset, word)):
			return nil
		}
	}
	return nil
}

func recordOf(offset int64, word string) *cluster.Record {
	r := &cluster.Record{Offset: offset}
	key, value, hasValue := strings.Cut(word, "=")
	if key != "" {
		r.Key = []byte(strings.Trim(key, "'"))
	}
	if hasValue {
		r.Value = []byte(value)
	}
	return r
}

// requireNoDroppedError fails each call of a comparison in turn.
func requireNoDroppedError(t *testing.T, source, target *fakeSide, compare func() error) {
	t.Helper()
	for failing := 1; ; failing++ {
		calls := 0
		source.before = func() error {
			if calls++; calls == failing {
				return errRead
			}
			return nil
		}
		target.before = source.before
		err := compare()
		if calls < failing {
			return
		}
		require.ErrorIs(t, err, errRead, "call %d", failing)
	}
}
