package share

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
)

const (
	// surveyInterval is the longest time between two surveys.
	surveyInterval = 5 * time.Second
	// surveyGrowth is by how many bytes a gateway's writes grow the state before an early survey.
	surveyGrowth = 1 << 20
)

// surveyor runs on each of several active gateways. It regularly reads the share partitions that all gateways have
// stored, which is called a survey, and updates this gateway's own state from them.
type surveyor struct {
	indexer  *indexer
	handover *handover
	saver    *saver

	last  time.Time
	total int64 // of the saver, after the last survey
}

func (s *surveyor) surveyIfDue(ctx context.Context) error {
	if time.Since(s.last) < surveyInterval && s.saver.total.Load()-s.total < surveyGrowth {
		return nil
	}
	s.last = time.Now()
	err := s.survey(ctx)
	s.total = s.saver.total.Load()
	return err
}

// survey counts the entries of all gateways towards maxStoredBytes, and drops the state that another leader may have
// changed. It also loads the partitions that this gateway has begun to lead but that no request has asked for, because
// they may have dead letters to write.
func (s *surveyor) survey(ctx context.Context) error {
	x, err := s.indexer.current(ctx)
	if err != nil {
		return err
	}
	s.saver.recount(x.sizes)
	s.handover.discard(s.handover.leadership.outdated)
	stored := map[backend.Partition]bool{}
	for k := range x.sizes {
		stored[k.Partition] = true
	}
	return s.handover.load(ctx, slices.Collect(maps.Keys(stored)))
}
