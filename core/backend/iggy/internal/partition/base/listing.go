package base

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
)

// Listing caches the names of a topic's bases. Iggy lists the bases of all partitions with one request, so the
// partitions share a Listing. The bases that this gateway creates or deletes are added or removed, so one request
// serves a whole round of rewrites.
type Listing struct {
	// private is true once the stream of bases is known to be encrypted, or the topic's own stream is known not to be.
	private atomic.Bool

	busy part.Mutex // held during a request; it guards the rest
	// began is when the request for the list began, and stream is the stream that it listed.
	began  time.Time
	stream string
	names  map[int32][]rewrite.Name // by partition
}

// NewListing returns an empty Listing, which the first ListAfter fills.
func NewListing() *Listing { return &Listing{busy: part.NewMutex(), names: map[int32][]rewrite.Name{}} }

// note adds a base that may now exist to the list, or removes one that does not.
func (l *Listing) note(ctx context.Context, name rewrite.Name, exists bool) {
	_ = l.busy.Lock(context.WithoutCancel(ctx)) // cannot fail
	defer l.busy.Unlock()
	names := slices.DeleteFunc(l.names[name.Partition], func(n rewrite.Name) bool { return n == name })
	if exists {
		names = append(names, name)
	}
	l.names[name.Partition] = names
}

// checkEncryption returns an error if a stream would store the records of an encrypted topic as plaintext.
func (s *Store) checkEncryption(ctx context.Context, stream string) error {
	encryption := s.Server.Capabilities().Encryption
	if encryption == nil || s.Listing.private.Load() {
		return nil
	}
	needed, err := encryption.Encrypted(ctx, s.Partition.IggyTopic.Stream)
	if err == nil && needed {
		var encrypted bool
		if encrypted, err = encryption.Encrypted(ctx, stream); err == nil && !encrypted {
			err = fmt.Errorf("the topic is not rewritten, because its stream is encrypted and stream %s is not; copy it to a new topic", stream)
		}
	}
	s.Listing.private.Store(err == nil)
	return err
}

// ListAfter returns the partition's bases in Iggy, the latest first. It uses the cached list if the request
// for that began after the time after.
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
	return slices.SortedFunc(slices.Values(l.names[s.Partition.ID.Index]), func(a, b rewrite.Name) int { return cmp.Compare(b.Serial, a.Serial) }), nil
}
