// Package base writes and reads the bases of a partition. A base is a separate Iggy topic, into which a rewrite has
// copied the records that compaction keeps below an offset, the cut (see package rewrite).
//
// Each message of a base is a page, which holds several batches. The last message is the trailer, which describes the
// base and lists its pages (encoding.go). A base without a trailer is incomplete. [Writer] writes a base, [View] reads
// one, and [Store] finds and deletes them.
//
// Unlike a log, a base has no gaps that a reader may pass. Anything that is missing from it is an error.
package base

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

var (
	// ErrUnusable means that a base is missing, or that its trailer is missing or cannot be read.
	ErrUnusable = fmt.Errorf("%w: the compacted records cannot be read", backend.ErrStorage)
	// ErrIncomplete is the ErrUnusable of a base that has no trailer, because its copy has not been finished.
	ErrIncomplete = fmt.Errorf("%w, because their copy is incomplete", ErrUnusable)
)

// Store has the bases of one partition. It is safe for concurrent use.
type Store struct {
	Partition *part.Identity
	Server    driver.Driver
	// Barrier makes a node that lags catch up. It is nil for a server whose polls cannot be stale.
	Barrier driver.Barrier
	Listing *Listing
	Memory  format.FilterMemory

	opened atomic.Pointer[opened] // the base of the latest View, or nil
}

// opened is a complete base whose trailer has been read.
type opened struct {
	*trailer
	store *Store
	at    driver.Topic
	// damaged is the last page that could not be read. It is cleared when a read of that page succeeds.
	damaged atomic.Pointer[page]
}

// topic returns where a base is in Iggy.
func (s *Store) topic(name rewrite.Name) (driver.Topic, error) {
	t := s.Partition.Topic()
	if t == nil {
		return driver.Topic{}, backend.ErrUnknownTopic
	}
	return driver.Topic{Stream: t.BaseStream(), Name: name.String()}, nil
}

// NewName returns the name for a new base. Its Serial is above that of after, and above those of all the
// partition's bases in Iggy. For those, any list will do that was requested after the time listed.
func (s *Store) NewName(ctx context.Context, after rewrite.Name, cut int64, listed time.Time) (rewrite.Name, error) {
	names, err := s.ListAfter(ctx, listed)
	if len(names) > 0 && names[0].Serial > after.Serial {
		after = names[0]
	}
	return rewrite.Name{Partition: s.Partition.ID.Index, Serial: after.Serial + 1, Cut: cut, Nonce: rand.Uint64()}, err // #nosec G404 -- no secret
}

// Delete deletes a base, if it exists. If the server can leave a deleted topic's files behind, Delete erases the
// records first. Until that has succeeded, the base stays listed, so that a later call can finish the job.
func (s *Store) Delete(ctx context.Context, name rewrite.Name) error {
	at, err := s.topic(name)
	if eraser := s.Server.Capabilities().Eraser; err == nil && eraser != nil {
		err = eraser.Erase(ctx, at)
	}
	if err == nil {
		err = s.Server.DeleteTopic(ctx, at)
	}
	if err != nil && !driver.IsMissing(err) {
		return rejected(at, err)
	}
	s.Listing.note(ctx, name, false)
	return nil
}

// Describe reads the trailer of a base from Iggy, and returns the description in it.
func (s *Store) Describe(ctx context.Context, name rewrite.Name) (rewrite.Base, error) {
	o, err := s.open(ctx, name)
	if err != nil {
		return rewrite.Base{}, err
	}
	return o.Base, nil
}

// IsOpen reports whether the trailer of a base is in memory, so that View needs no request.
func (s *Store) IsOpen(name rewrite.Name) bool {
	o := s.opened.Load()
	return o != nil && o.Base.Name == name
}

// View returns a reader for the base of a compaction state, which must have a base.
func (s *Store) View(ctx context.Context, state *cleaner.State) (_ *View, err error) {
	o := s.opened.Load()
	if name := state.Base().Name; o == nil || o.Base.Name != name {
		if o, err = s.open(ctx, name); err != nil {
			return nil, err
		}
		s.opened.Store(o)
	}
	return &View{opened: o, state: state, cut: state.Base().Cut}, nil
}

// open reads the trailer of a base.
func (s *Store) open(ctx context.Context, name rewrite.Name) (*opened, error) {
	at, err := s.topic(name)
	if err != nil {
		return nil, err
	}
	polled, err := s.poll(ctx, at, iggcon.LastPollingStrategy(), 1, true)
	defer polled.Release()
	var t *trailer
	if err == nil {
		t, err = lastTrailer(name, polled.Messages)
	}
	switch {
	case err == nil:
		return &opened{trailer: t, store: s, at: at}, nil
	case stored.Failed(err), errors.Is(err, errCorrupt):
		err = fmt.Errorf("%w: %v", ErrUnusable, err)
	}
	return nil, fmt.Errorf("topic %s in stream %s: %w", at.Name, at.Stream, err)
}

// lastTrailer decodes the response to a poll for the last message of a base, which has to be the trailer.
func lastTrailer(name rewrite.Name, messages []message.Message) (*trailer, error) {
	if len(messages) == 0 {
		return nil, ErrIncomplete
	}
	position := int(message.PositionOf(&messages[0]))
	switch kind, body, err := unseal(name, position, messages[0].Payload); {
	case err != nil:
		return nil, err
	case kind != kindTrailer:
		return nil, ErrIncomplete
	default:
		return decodeTrailer(name, position, body)
	}
}

// poll reads messages of a base. If fresh is true, it first makes sure that the node does not lag.
func (s *Store) poll(ctx context.Context, at driver.Topic, from iggcon.PollingStrategy, count int, fresh bool) (polled driver.Polled, err error) {
	backend.Waiting(ctx)
	if fresh && s.Barrier != nil {
		err = s.Barrier.Sync(ctx, at, 0)
	}
	if err == nil {
		polled, err = s.Server.Poll(ctx, at, 0, from, uint32(count)) // #nosec G115 -- a number of pages
	}
	switch {
	case driver.IsMissing(err), part.GoneError(err) != nil:
		s.opened.Store(nil) // so that the partition's next request examines the missing base
		return polled, fmt.Errorf("%w, because Iggy does not have them", ErrUnusable)
	case stored.Failed(err):
		return polled, err
	}
	return polled, rejected(at, err)
}

// rejected turns an error response about a base into backend.ErrStorage. The original is not wrapped, because callers
// would take an error such as "topic not found" to be about the Kafka topic.
func rejected(at driver.Topic, err error) error {
	if driver.Code(err) == 0 {
		return err
	}
	return fmt.Errorf("%w: Iggy rejects a request for the compacted records in stream %s: %v", backend.ErrStorage, at.Stream, err)
}

// readPages visits the entries of count pages from the index first on, until visit returns false. If a page cannot be
// read, it is noted as damaged, and the error is a driver.ErrFailedRead.
func (o *opened) readPages(ctx context.Context, first, count int, visit func(Entry) bool) (more bool, err error) {
	var (
		polled  driver.Polled
		entries []Entry
	)
	// A node that lags may lack the pages, so a failed read is repeated once after a barrier.
	for _, fresh := range []bool{false, true} {
		polled, err = o.store.poll(ctx, o.at, iggcon.OffsetPollingStrategy(uint64(first)), count, fresh) // #nosec G115 -- an index
		defer polled.Release()
		if n := len(polled.Messages); err == nil && 0 < n && n < count { // the response was cut off, and says nothing of the rest
			return o.readEach(ctx, first, count, visit)
		}
		if err == nil {
			entries, err = o.decode(polled.Messages, first, count)
		}
		if !stored.Failed(err) && !errors.Is(err, errCorrupt) {
			break
		}
	}
	switch {
	case err == nil:
		// Forget the damaged page if it is among those that have just been read.
		if p := o.damaged.Load(); p != nil && o.Pages[first].First <= p.First && p.First < o.Pages[first+count-1].Next {
			o.damaged.CompareAndSwap(p, nil)
		}
		return !slices.ContainsFunc(entries, func(e Entry) bool { return !visit(e) }), nil
	// The error is not a sign of damage.
	case !stored.Failed(err) && !errors.Is(err, errCorrupt):
		return false, err
	case count == 1:
		o.damaged.Store(&o.Pages[first])
		return false, driver.FailedRead(o.at, 0)
	}
	return o.readEach(ctx, first, count, visit) // so that the pages before the damaged one are still served
}

// readEach is readPages with one poll for each page.
func (o *opened) readEach(ctx context.Context, first, count int, visit func(Entry) bool) (more bool, err error) {
	for i := range count {
		if more, err = o.readPages(ctx, first+i, 1, visit); !more {
			break
		}
	}
	return more, err
}

// decode returns the entries of the polled pages.
func (o *opened) decode(messages []message.Message, first, count int) (all []Entry, _ error) {
	if len(messages) != count {
		return nil, errCorrupt
	}
	for i := range messages {
		kind, body, err := unseal(o.Base.Name, first+i, messages[i].Payload)
		if err != nil || kind != kindPage {
			return nil, errCorrupt
		}
		entries, err := decodePage(body)
		if described := o.Pages[first+i]; err != nil || entries[0].BaseOffset != described.First || entries[len(entries)-1].LastOffset() != described.Next-1 {
			return nil, errCorrupt
		}
		all = append(all, entries...)
	}
	return all, nil
}
