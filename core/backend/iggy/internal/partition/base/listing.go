package base

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
)

// Listing is the last list of a topic's bases. Its partitions share it, because Iggy lists those of all at once.
type Listing struct {
	busy   part.Mutex // held during a request; it guards the rest
	began  time.Time
	stream string
	names  map[int32][]rewrite.Name // by partition
}

// NewListing returns one that has no list yet.
func NewListing() *Listing { return &Listing{busy: part.NewMutex()} }

// List returns the bases that Iggy has, the latest generation first.
func (s *Store) List(ctx context.Context) ([]rewrite.Name, error) {
	return s.ListAfter(ctx, time.Now())
}

// ListAfter is List, but any request that has begun after a time will do.
func (s *Store) ListAfter(ctx context.Context, after time.Time) ([]rewrite.Name, error) {
	at, err := s.topic(rewrite.Name{})
	if err != nil {
		return nil, err
	}
	l := s.Listing
	if err := l.busy.Lock(ctx); err != nil {
		return nil, err
	}
	defer l.busy.Unlock()
	if !l.began.After(after) || l.stream != at.Stream {
		began := time.Now()
		topics, err := s.Server.Topics(ctx, at.Stream)
		if err != nil && !driver.IsMissing(err) {
			return nil, rejected(at, err)
		}
		l.began, l.stream, l.names = began, at.Stream, map[int32][]rewrite.Name{}
		for _, t := range topics {
			if name, ok := rewrite.ParseName(t.Name); ok {
				l.names[name.Partition] = append(l.names[name.Partition], name)
			}
		}
	}
	return slices.SortedFunc(slices.Values(l.names[s.Partition.ID.Index]), func(a, b rewrite.Name) int { return cmp.Compare(b.Generation, a.Generation) }), nil
}
