package share

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/groups/share/window"
	"github.com/iggykafka/gateway/internal/storage"
	"github.com/iggykafka/gateway/internal/util/iolock"
)

// locksAtStateLimit is how many records a partition delivers at a time beyond maxStoredBytes.
const locksAtStateLimit = 16

// FetchRequest asks for records of any of some partitions.
type FetchRequest struct {
	Member
	// Partitions are tried in order.
	Partitions         []backend.Partition
	MinBytes, MaxBytes int64
	MaxWait            time.Duration
	// MaxRecords, Exact and RangeSize are as in window.Claim.
	MaxRecords, RangeSize int64
	Exact                 bool
}

// Fetched is the result for one partition.
type Fetched struct {
	Partition backend.Partition
	// Records are the batches that hold the acquired records. They may hold others too.
	Records  []byte
	Acquired []window.Delivered
	Err      error
}

// LockDuration returns how long a group's records stay locked.
func (s *Service) LockDuration(group string) time.Duration { return s.config(group).LockDuration }

// Fetch acquires records for a member, and waits if there are none. It returns a result for each
// partition, in order. An error closes the connection, and leaves nothing acquired.
func (s *Service) Fetch(ctx context.Context, call handler.Call, req FetchRequest) ([]Fetched, error) {
	f := fetch{
		service: s, req: req, cfg: s.config(req.Group), memory: call.ElasticMemory(),
		results: make([]Fetched, len(req.Partitions)), bytesLeft: req.MaxBytes, recordsLeft: req.MaxRecords,
	}
	for i, id := range req.Partitions {
		f.results[i].Partition = id
	}
	f.partitions = s.open(ctx, req.Group, f.cfg, req.Partitions, f.results)
	if err := errors.Join(f.run(ctx, call), ctx.Err()); err != nil {
		for _, r := range f.results {
			s.undo(req.Member, r.Partition, r.Acquired)
		}
		return nil, err
	}
	return f.results, nil
}

// fetch is the state of one FetchRequest.
type fetch struct {
	service *Service
	req     FetchRequest
	cfg     Config
	memory  handler.ElasticMemory
	// partitions has nil for each result that has failed.
	partitions []*partition
	results    []Fetched

	// mu is held during read, except while that waits for the backend. It guards memory, the
	// elements of partitions and results, and the rest.
	mu                     iolock.Mutex
	bytesLeft, recordsLeft int64
	// The reads in flight expect to use this part of them.
	bytesClaimed, recordsClaimed int64
	// short is set once a read lacks memory, which it can wait for only when it is alone.
	short bool
	// borrowed is set once the fetch holds memory, which it must not keep during a long wait.
	borrowed bool
	// progressed is set once it has acquired records, or passed offsets that have none.
	progressed bool
}

func (f *fetch) run(ctx context.Context, call handler.Call) error {
	if f.recordsLeft <= 0 {
		return nil
	}
	if finished, err := f.attempt(ctx, f.req.MaxWait <= 0); finished || err != nil {
		return err
	}
	parked, stop := call.Park(ctx)
	defer stop()
	grown, changed, unwatch := f.watch()
	defer unwatch()
	deadline := time.Now().Add(f.req.MaxWait)
	for {
		// This also finds what changed before the watch began.
		if finished, err := f.attempt(ctx, !time.Now().Before(deadline)); finished || err != nil {
			return err
		}
		// Nothing signals that withheld or unreadable records can be tried again.
		select {
		case <-grown:
		case <-changed:
		case <-time.After(min(time.Until(deadline), tick)):
		case <-parked.Done():
			return nil
		}
		if f.borrowed {
			return nil
		}
	}
}

func (f *fetch) watch() (grown, changed <-chan struct{}, unwatch func()) {
	var (
		wake    = make(chan struct{}, 1)
		ids     []backend.Partition
		watched []*partition
	)
	for _, p := range f.partitions {
		if p != nil {
			p.watch(wake)
			ids, watched = append(ids, p.Partition), append(watched, p)
		}
	}
	grown, stop := f.service.log.Watch(ids)
	return grown, wake, func() {
		stop()
		for _, p := range watched {
			p.unwatch(wake)
		}
	}
}

// visit is the result of acquire for a partition.
type visit struct {
	index, needed int
	err           error
}

// errPostponed means that a partition has to wait for the reads in flight.
var errPostponed = errors.New("other partitions may fill the response")

// attempt visits the partitions once, and reports whether the response is due. Like Fetch, it
// reads them at once where the backend has to wait, and then the rest in order.
func (f *fetch) attempt(ctx context.Context, last bool) (finished bool, err error) {
	last = f.failMoved() || last
	if f.borrowed || !last && f.req.MinBytes > 1 && !f.hasMinBytes(ctx) {
		return f.borrowed && last, nil
	}
	todo := make([]visit, len(f.partitions))
	for i := range todo {
		todo[i].index = i
	}
	if readers := f.service.log.readers; readers > 1 && len(todo) > 1 {
		storage.ReadEach(ctx, readers, todo, func(ctx context.Context, v *visit) { v.needed, v.err = f.acquire(ctx, v.index, nil) })
		todo = slices.DeleteFunc(todo, func(v visit) bool { return v.needed == 0 && v.err == nil })
	}
	for _, v := range todo {
		needed, err := v.needed, v.err
		if f.short = false; err == nil || errors.Is(err, errPostponed) {
			needed, err = f.acquire(ctx, v.index, nil)
		}
		if needed > 0 && err == nil {
			var buf []byte
			if buf, err = f.memory.AwaitBuffer(ctx, needed); buf != nil {
				f.short = false
				_, err = f.acquire(ctx, v.index, buf)
			}
		}
		if err != nil {
			return true, err
		}
	}
	live := slices.ContainsFunc(f.partitions, func(p *partition) bool { return p != nil })
	return last || f.progressed || !live && len(f.partitions) > 0, nil
}

// failMoved ends the fetch of the partitions that this gateway has stopped serving. It reports
// whether the member has to look for a leader, which it should not wait for.
func (f *fetch) failMoved() (moved bool) {
	for i, p := range f.partitions {
		if p != nil && (p.closed.Load() || !f.service.leadership.serves(p.Partition)) {
			f.fail(i, backend.ErrNotLeader)
		}
		moved = moved || errors.Is(f.results[i].Err, backend.ErrNotLeader)
	}
	return moved
}

// hasMinBytes also reports true after an error, which acquire then meets again.
func (f *fetch) hasMinBytes(ctx context.Context) bool {
	missing := min(f.req.MinBytes, f.req.MaxBytes)
	for _, p := range f.partitions {
		if p == nil {
			continue
		}
		if offset, ok := f.next(p, f.claim()); ok {
			n, bounds, err := f.service.log.Available(ctx, p.Partition, offset, max(missing, 1))
			if missing -= n; missing <= 0 || err != nil && (offset <= bounds.End || !errors.Is(err, backend.ErrOffsetOutOfRange)) {
				return true
			}
		}
	}
	return false
}

func (f *fetch) claim() *window.Claim {
	return &window.Claim{
		Config: f.cfg.Config, Member: f.req.ID, Now: time.Now(),
		Records: f.recordsLeft, Exact: f.req.Exact, RangeSize: f.req.RangeSize,
	}
}

func (f *fetch) next(p *partition, c *window.Claim) (offset int64, ok bool) {
	f.service.change(p, func(w *window.Window) bool {
		expired := w.Expire(c.Config, c.Now)
		if !f.service.saver.fits(0) {
			c.MaxLocks, c.Exact = min(c.MaxLocks, locksAtStateLimit), true
			if w.InFlight() > 0 {
				c.MaxLocks = 0 // the state may only shrink
			}
		}
		offset, ok = w.Next(c)
		return expired
	})
	return offset, ok
}

// fail ends the fetch of a partition, unless a later attempt may succeed.
func (f *fetch) fail(i int, err error) {
	if !errors.Is(err, backend.ErrOffsetOutOfRange) && !errors.Is(err, backend.ErrUnreadable) {
		f.partitions[i], f.results[i].Err = nil, err
	}
}

// acquire reads a partition and locks records. If there is no memory for the first batch of the
// response, it returns the size that it needs in buf.
func (f *fetch) acquire(ctx context.Context, i int, buf []byte) (needed int, err error) {
	f.mu.Lock()
	p, full := f.partitions[i], f.full()
	f.mu.Unlock()
	if p == nil || full {
		return 0, nil
	}
	if len(p.reading) > 0 {
		backend.Waiting(ctx) // for another member's read
	}
	select {
	case p.reading <- struct{}{}:
		defer func() { <-p.reading }()
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.read(ctx, i, buf)
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func (f *fetch) full() bool { return f.progressed && (f.recordsLeft <= 0 || f.bytesLeft <= 0) }

// unlocked calls the backend, and lets other partitions continue meanwhile.
func (f *fetch) unlocked(call func()) {
	f.mu.Unlock()
	defer f.mu.Lock()
	call()
}

func (f *fetch) read(ctx context.Context, i int, buf []byte) (needed int, err error) {
	p, log := f.partitions[i], f.service.log
	epoch := log.leaderEpoch(p.Partition)
	var visible backend.Stable
	f.unlocked(func() { visible, err = f.service.follow(ctx, p, f.cfg) })
	if err != nil {
		f.fail(i, err)
		return 0, nil
	}
	claim := f.claim()
	offset, ok := f.next(p, claim)
	records, bytes := f.recordsLeft-f.recordsClaimed, f.bytesLeft-f.bytesClaimed
	switch {
	case !ok || offset >= visible.LastStable || f.full():
		return 0, nil
	case f.short || f.recordsClaimed > 0 && (records <= 0 || bytes <= 0):
		return 0, errPostponed
	}
	maxBytes, size := p.sizes.bytes(min(records, f.cfg.MaxLocks))
	size, records = max(1, min(size, bytes)), min(records, visible.LastStable-offset)
	f.recordsClaimed += records
	var available int64
	f.unlocked(func() { available, _, err = log.Available(ctx, p.Partition, offset, size) })
	f.recordsClaimed -= records
	if err != nil || available == 0 {
		if err != nil {
			f.fail(i, err)
		}
		return 0, nil
	}
	lent := buf
	if f.borrowed = true; buf == nil {
		if buf, err = f.memory.BufferUpTo(ctx, int(min(available, size))); err != nil {
			return 0, err
		}
	}
	ask := backend.Read{Partition: p.Partition, Offset: offset, MaxBytes: int(min(maxBytes, int64(len(buf)))), Buf: buf[:len(buf):len(buf)], AtLeastOne: true}
	f.recordsClaimed, f.bytesClaimed = f.recordsClaimed+records, f.bytesClaimed+int64(len(buf))
	var data []byte
	f.unlocked(func() { data, _, err = log.Read(ctx, ask) })
	f.recordsClaimed, f.bytesClaimed = f.recordsClaimed-records, f.bytesClaimed-int64(len(buf))
	if err != nil {
		f.fail(i, err)
		return 0, nil
	}
	// Only the first batch of a response may exceed the limits (KIP-74).
	first := f.recordsLeft == f.req.MaxRecords
	if f.full() || !first && int64(len(data)) > f.bytesLeft {
		return 0, nil
	}
	if more := len(data) - len(buf); more > 0 {
		if reserved, err := f.memory.TryReserve(ctx, 2*int64(more)); !reserved {
			if first {
				needed, f.short = len(data), true
			}
			return needed, err
		}
	}
	batches, err := describe(ctx, data, offset, visible, f.memory)
	if err != nil {
		f.fail(i, err)
		return 0, nil
	}
	if p.sizes.observe(batches) && visible.LastStable > batches[len(batches)-1].Last+1 {
		return f.read(ctx, i, lent) // the first read of a partition only measures its records
	}
	if log.leaderEpoch(p.Partition) != epoch {
		return 0, nil // the window must follow the log first, or it would forget these records later
	}
	f.lock(p, claim, batches, data, &f.results[i])
	return 0, nil
}

// lock acquires records of batches, which lie in data, and keeps the batches that have any.
func (f *fetch) lock(p *partition, claim *window.Claim, batches []storedBatch, data []byte, result *Fetched) {
	var kept [][]byte
	claim.Now, claim.Records = time.Now(), f.recordsLeft // as of now, because the read may have been slow
	p.with(func(w *window.Window) {
		if p.closed.Load() { // another gateway may be delivering these records
			result.Err = backend.ErrNotLeader
			return
		}
		start := w.Start()
		before, _ := w.Next(claim)
		for _, b := range batches {
			if w.Acquire(claim, b.Batch) {
				kept = append(kept, b.bytes)
			}
		}
		after, _ := w.Next(claim)
		f.progressed = f.progressed || len(kept) > 0 || after > before
		if w.Start() > start {
			f.service.saver.save(p.key)
		}
	})
	size := 0
	for _, batch := range kept {
		if &batch[0] != &data[size] {
			copy(data[size:], batch)
		}
		size += len(batch)
	}
	result.Records, result.Acquired = data[:size:size], claim.Acquired
	f.bytesLeft -= int64(size)
	for _, d := range claim.Acquired {
		f.recordsLeft -= d.Len()
	}
}
