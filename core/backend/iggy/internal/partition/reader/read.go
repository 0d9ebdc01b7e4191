package reader

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/epochs"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/common/leaderepoch"
)

const (
	// maxPollCount limits the messages of a poll, whatever their size.
	maxPollCount = 10_000
	// pollsPerRead limits how often one read asks the server for more.
	pollsPerRead = 2
	// Where compaction has left few records, a read may poll this often and this much.
	compactedPollsPerRead = 128
	compactedBytesPerRead = 8 << 20
	// maxSharedBytes limits the messages of native clients that a read caches for other readers.
	maxSharedBytes = 1 << 20
	// sendWait limits how long a read waits for a send to fill the cache.
	sendWait = 500 * time.Millisecond
	// gapBatchBytes is an upper bound for the size of a batch that stands for a gap.
	gapBatchBytes = record.HeaderSize + 32
)

// Read implements backend.Logs.
func (p *Reader) Read(ctx context.Context, req backend.Read) ([]byte, backend.Bounds, error) {
	b, err := p.boundsAround(ctx, req.Offset)
	if err != nil || req.Offset == b.End || req.MaxBytes <= 0 && !req.AtLeastOne {
		return nil, b, err
	}
	r := read{p: p, req: req, end: b.End, out: req.Buf[:0], at: req.Offset, history: p.Bounds.History.Get(), appendTime: p.LogAppendTime()}
	if r.compacted = p.Hidden.Compacted.Load(); r.at < r.compacted.End() {
		p.Cache.DropBatchesBelow(r.compacted.End()) // they are served whole
	}
	err = r.run(ctx)
	if err := p.NotServed(); err != nil { // the messages may be those of a new topic of the same name
		return nil, backend.Bounds{}, err
	}
	r.prefetch()
	if errors.Is(err, backend.ErrOffsetOutOfRange) {
		if b = p.Bounds.Visible(); req.Offset < b.Start || p.Hidden.Compacted.Load() == r.compacted {
			return nil, b, err
		}
		err = nil // the cleaner has hidden and deleted these offsets since the read began
	}
	if len(r.out) == 0 {
		return nil, b, err
	}
	if r.at > b.End { // a cached batch reaches past the end that this read began with
		if b = p.Bounds.Visible(); r.at > b.End {
			return nil, b, nil
		}
	}
	r.out = p.gapBeforeUndecided(r.out, req.Offset)
	if len(r.history) > 0 {
		// By the last offset, because an epoch that is too low would make the consumer rewind.
		leaderepoch.Stamp(r.out, func(b record.Batch) int32 { return r.history.At(b.LastOffset()) })
	}
	return r.out, b, nil // what was read before an error is valid
}

// read is one call of Read.
type read struct {
	p          *Reader
	req        backend.Read
	end        int64
	history    epochs.History // as it was before anything was read
	compacted  *cleaner.State
	appendTime bool

	out         []byte
	at          int64 // the next offset
	polls       int
	polledBytes int64
	polled      bool // some records did not come from cached batches
	waited      bool // for a send
}

func (r *read) room() int { return r.req.MaxBytes - len(r.out) }

// needsOne reports whether the next batch is returned whatever its size.
func (r *read) needsOne() bool { return len(r.out) == 0 && r.req.AtLeastOne }

func (r *read) run(ctx context.Context) error {
	for r.skipHidden(); r.at < r.end && (r.room() > 0 || r.needsOne()); r.skipHidden() {
		cached, nextCached := r.find(ctx)
		if cached {
			if out, next := r.p.Cache.AppendBatches(r.out, r.at, r.end, r.room(), r.needsOne()); next > r.at {
				if r.repeats(out[len(r.out):]) {
					break
				}
				r.out, r.at = out, next
				continue
			}
			if cached, _ = r.p.Cache.Find(r.at); cached {
				break // the batch does not fit
			}
			continue // it was just evicted
		}
		more, err := r.readMessages(ctx, min(nextCached, r.end))
		if err != nil {
			return err
		}
		if !more {
			break
		}
	}
	if len(r.out) == 0 && r.at > r.req.Offset {
		// There was only a gap, and the consumer has to get past it.
		gap := message.AppendGap(r.out, r.req.Offset, r.at-1)
		if r.req.AtLeastOne || len(gap) <= r.room() {
			r.out = gap
		}
	}
	return nil
}

// repeats reports whether cached batches begin with offsets that the read already has. Another
// reader may have built them with other boundaries.
func (r *read) repeats(batches []byte) bool {
	return len(r.out) > 0 && int64(binary.BigEndian.Uint64(batches)) < r.at // #nosec G115 -- a base offset
}

// find looks for the next offset in the cache. If a send in flight may be about to put it
// there, find waits for that rather than let every reader poll the same records.
func (r *read) find(ctx context.Context) (cached bool, next int64) {
	s := r.p.Bounds.Snapshot() // first, because a send ends after it has filled the cache
	if cached, next = r.p.Cache.Find(r.at); cached || s.Sending == nil || r.at < s.SendBase || r.waited {
		return cached, next
	}
	r.waited = true
	backend.Waiting(ctx)
	select {
	case <-s.Sending:
	case <-time.After(sendWait):
	case <-ctx.Done():
	}
	return r.p.Cache.Find(r.at)
}

func (r *read) skipHidden() {
	if r.at < r.end {
		r.at = min(r.compacted.NextVisible(r.at), r.end)
	}
}

// pollLimit returns where a poll from an offset should end, at until or before a long run of
// hidden offsets.
func (r *read) pollLimit(from, until int64) int64 {
	if from >= r.compacted.End() {
		return until
	}
	_, next := r.compacted.Span(from, min(until, from+maxPollCount), cleaner.MaxHidden(r.p.Sizes.MeanSize()))
	return next
}

// halfFull reports whether the read has too much to wait for a poll.
func (r *read) halfFull() bool { return len(r.out) > r.req.MaxBytes/2 }

// exhausted reports whether the read has polled enough. A further poll is worth it only if
// the earlier ones fell well short, which is usual in the compacted part of a log.
func (r *read) exhausted() bool {
	switch {
	case r.halfFull():
		return true
	case r.at < r.compacted.End():
		return r.polls >= compactedPollsPerRead || r.polledBytes >= compactedBytesPerRead
	}
	return r.polls >= pollsPerRead
}

// readMessages appends batches that it builds from the messages before until. It reports
// whether the read can continue.
func (r *read) readMessages(ctx context.Context, until int64) (more bool, err error) {
	p := r.p
	if !r.halfFull() {
		p.prefetcher.await(ctx, r.at)
	}
	before := p.Bounds.BeginPoll()
	response, cost := p.Cache.TakePolled(r.at)
	messages := stored.Between(response.Messages, r.at, until)
	var share bool
	if len(messages) == 0 {
		if r.exhausted() {
			return false, nil
		}
		p.Stats.SeedSizes(ctx, p.Bounds)
		until = r.pollLimit(r.at, until)
		count := p.CountFor(r.room(), until-r.at)
		if count == 0 && len(r.out) > 0 {
			return false, nil
		}
		if share = r.atTail(until, count); share {
			if share = p.tailing.TryLock(); share {
				defer p.tailing.Unlock()
			} else if err := p.tailing.Await(ctx); err != nil { // one poll only: it may cache nothing
				return false, err
			}
			if cached, _ := p.Cache.Find(r.at); cached {
				return true, nil // another reader has polled them meanwhile
			}
		}
		r.polls++
		var next int64
		if response, next, err = p.Scanner.Fetch(ctx, r.at, until, max(1, count)); err != nil {
			return false, err
		}
		messages = response.Messages
		if len(messages) == 0 {
			// Everything before next is a gap.
			moved := next > r.at
			if len(r.out) == 0 {
				r.at = next
			}
			return moved && len(r.out) == 0, nil
		}
		cost = responseCost(messages)
		r.polledBytes += cost
	}
	r.polled = true
	next := stored.Offset(&messages[len(messages)-1]) + 1
	messages = p.Hidden.FenceList().Drop(r.dropHidden(messages)) // a prefetch keeps late writes
	built := len(r.out)
	rest := r.appendBatches(messages)
	// The gateway's own messages may be discarded later, and were cached when they were sent.
	if share && !slices.ContainsFunc(messages, func(m message.Message) bool { return message.FromGateway(&m) }) {
		p.KeepBuilt(before, r.out[built:])
	}
	if len(rest) == 0 {
		r.at = next
	}
	if len(rest) > 0 && len(rest) >= len(messages)/4 {
		response.Messages = rest
		p.keepPolled(before, response, cost)
	} else {
		response.Release() // what is needed of it has been copied
	}
	return len(rest) == 0, nil
}

// atTail reports whether a poll for count messages is one that other consumers are about to
// repeat: it is small, reaches until, and is for messages that arrived after a consumer was at the end.
func (r *read) atTail(until int64, count int) bool {
	p, n, tailed := r.p, until-r.at, r.p.tailed.Load()
	return tailed > 0 && r.at >= tailed-1 && n <= int64(count) && n*p.Sizes.MeanSize() <= maxSharedBytes && p.all.Budget() > 0
}

// dropHidden removes the messages that compaction hides, in place.
func (r *read) dropHidden(messages []message.Message) []message.Message {
	if r.at >= r.compacted.End() {
		return messages
	}
	hidden := r.compacted.Cursor(r.at)
	return slices.DeleteFunc(messages, func(m message.Message) bool { return hidden.Hides(stored.Offset(&m)) })
}

// appendBatches appends messages as batches, none of which spans two leader epochs. It
// returns the messages that do not fit.
func (r *read) appendBatches(messages []message.Message) (rest []message.Message) {
	for len(messages) > 0 {
		want := message.Want{From: r.at, MaxBytes: r.room(), AtLeastOne: r.needsOne()}
		if len(r.out) == 0 {
			want.From = r.req.Offset // the first batch covers any gap before it
		}
		sameEpoch := stored.Between(messages, 0, r.history.Limit(stored.Offset(&messages[0])))
		var done message.Batched
		r.out, done = r.p.buildBatches(r.out, sameEpoch, want, r.appendTime)
		if done.Messages > 0 {
			r.at = done.Next
		}
		if messages = messages[done.Messages:]; done.Messages < len(sameEpoch) {
			break
		}
	}
	return messages
}

// prefetch starts the next poll, if this read continued an earlier one and had to poll, and
// what has been polled does not suffice for the next read.
func (r *read) prefetch() {
	p := r.p
	if !r.polled || !p.prefetcher.continues(r.req.Offset, r.at) {
		return
	}
	from := p.Cache.PolledEnd(r.at)
	readable, gap := p.Hidden.Gaps.After(from)
	cached, nextCached := p.Cache.Find(from)
	if from >= r.end || cached || readable != from || from-r.at >= int64(p.CountFor(r.req.MaxBytes, bounds.PastEnd)) {
		return
	}
	p.Prefetch(from, p.PrefetchCount(r.req.MaxBytes, r.pollLimit(from, min(nextCached, gap, r.end))-from))
}

// pollCount returns how many of the available messages fill the given bytes.
func pollCount(bytes int, meanSize float64, available int64) int {
	return int(min(float64(bytes)/meanSize, maxPollCount, float64(available)))
}

// batcher is a pooled message.Batcher, and the partition that is using it.
type batcher struct {
	message.Batcher
	user *Reader
}

// buildBatches appends messages to dst as batches.
func (p *Reader) buildBatches(dst []byte, messages []message.Message, want message.Want, appendTime bool) ([]byte, message.Batched) {
	pool := &p.batchers[0]
	if appendTime {
		pool = &p.batchers[1]
	}
	b, _ := pool.Get().(*batcher)
	if b == nil {
		b = &batcher{}
		b.Codec, b.ProducerCodec, b.LogAppendTime = p.Codec, p.ProducerCodec, appendTime
		b.Unreadable = func(offset int64, err error) {
			b.user.Scanner.Damage.Skip(gaps.Range{First: offset, Next: offset + 1}, err)
		}
	}
	b.user = p
	dst, done := b.Append(dst, messages, want)
	b.user = nil
	pool.Put(b)
	p.Sizes.SampleBatched(done)
	return dst, done
}

// keepPolled caches messages for the next read, unless the log was truncated since they
// were requested. Other records may have their offsets by now.
func (p *Reader) keepPolled(before bounds.PollStart, polled driver.Polled, cost int64) {
	p.Cache.AddPolled(polled, cost)
	if p.Bounds.TruncationCount() != before.Truncations {
		p.Cache.Clear()
	}
}

// KeepBuilt caches a copy of batches for other readers, on the terms of keepPolled. It keeps
// nothing of a deleted partition.
func (p *Reader) KeepBuilt(before bounds.PollStart, batches []byte) {
	for b, rest, err := record.Parse(batches); err == nil && len(b.Bytes) <= maxSharedBytes; b, rest, err = record.Parse(rest) {
		b.Bytes = slices.Clone(b.Bytes)
		p.Cache.InsertBatch(b)
	}
	if p.Bounds.TruncationCount() != before.Truncations || p.NotServed() != nil {
		p.Cache.Clear()
	}
}

// gapBeforeUndecided replaces batches that a read_committed consumer cannot use with the gap
// between offset and them. That consumer could otherwise not reach the last stable offset.
func (p *Reader) gapBeforeUndecided(batches []byte, offset int64) []byte {
	first, _, err := record.Parse(batches)
	if err != nil || first.BaseOffset <= offset || !first.Transactional() {
		return batches
	}
	if lastStable := p.Txns.Stable().LastStable; offset < lastStable && lastStable <= first.BaseOffset {
		return message.AppendGap(batches[:0], offset, lastStable-1)
	}
	return batches
}
