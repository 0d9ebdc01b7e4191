package observe

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// reportingSide has one partition. Its bounds are those after the report.
type reportingSide struct {
	report cluster.StartReport
	bounds cluster.Bounds
	failed error
}

func (s reportingSide) ReportStarts(context.Context, []cluster.Ref) []cluster.StartReport {
	return []cluster.StartReport{s.report}
}

func (s reportingSide) BoundsOrErrors(context.Context, []cluster.Partition) (map[cluster.Partition]cluster.Bounds, map[cluster.Partition]error, error) {
	return map[cluster.Partition]cluster.Bounds{{}: s.bounds}, map[cluster.Partition]error{{}: s.failed}, nil
}

func TestReportCountsOnlyForTheStartThatWasRead(t *testing.T) {
	read, clean := cluster.Bounds{Start: 10, LeaderEpoch: 3}, cluster.StartReport{TracksLosses: true}
	for name, c := range map[string]struct {
		source reportingSide
		lost   bool
		err    error
	}{
		"deleted":                {source: reportingSide{clean, read, nil}},
		"more is deleted":        {source: reportingSide{clean, cluster.Bounds{Start: 20, LeaderEpoch: 3}, nil}},
		"no list":                {source: reportingSide{failed: errRead}},
		"lost":                   {source: reportingSide{cluster.StartReport{TracksLosses: true, Lost: true}, read, nil}, lost: true},
		"it cannot tell":         {source: reportingSide{cluster.StartReport{Err: errRead}, read, nil}, err: errRead},
		"the records are back":   {source: reportingSide{clean, cluster.Bounds{LeaderEpoch: 3}, nil}, err: errStartChanged},
		"another leader":         {source: reportingSide{clean, cluster.Bounds{Start: 10, LeaderEpoch: 4}, nil}, err: errStartChanged},
		"the second read failed": {source: reportingSide{clean, read, errRead}, err: errRead},
	} {
		p := new(Topic).AddPartition()
		p.SourceBounds = PresentFact(read, time.Now())
		reports, err := judgeStarts(t.Context(), c.source, []*Partition{p})
		require.NoError(t, err, name)
		require.Equal(t, c.lost, reports[0].Lost, name)
		require.Equal(t, c.err, reports[0].Err, name)
	}
}

func TestOnlyAMirrorWithRecordsToDeleteAsksForTheirCause(t *testing.T) {
	for name, c := range map[string]struct {
		target cluster.Bounds
		copied *state.Partition
		want   bool
	}{
		"it has followed":           {cluster.Bounds{Start: 10, End: 20}, &state.Partition{}, false},
		"it has more":               {cluster.Bounds{Start: 9, End: 20}, &state.Partition{}, true},
		"it began at that start":    {cluster.Bounds{End: 20}, &state.Partition{SkippedBelow: 10}, false},
		"it has missed records":     {cluster.Bounds{End: 20}, &state.Partition{SkippedBelow: 10, DeletedBeforeCopy: 3}, true},
		"it is new":                 {cluster.Bounds{}, nil, false},
		"it has outlived its state": {cluster.Bounds{End: 20}, nil, true},
	} {
		now := time.Now()
		topic := &Topic{ActualMirrorSource: PresentFact("source", now), Stored: &state.Topic{Partitions: map[int32]*state.Partition{0: c.copied}}}
		p := topic.AddPartition()
		p.SourceBounds, p.TargetBounds = PresentFact(cluster.Bounds{Start: 10, End: 20}, now), PresentFact(c.target, now)
		require.Equal(t, c.want, p.startsBeforeSource(), name)
	}
}
