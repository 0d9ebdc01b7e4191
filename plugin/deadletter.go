package plugin

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/groups/share"
	"github.com/iggykafka/gateway/internal/requests"
)

// This file keeps dead letters from revealing what a Fetch filter withholds.
//
// When a share group gives up on a record, the gateway can write a "dead letter" (or "letter") to a topic named
// dlq.*. The letter's headers name the topic, partition and offset of the failed record, its "original". The letter
// may also have a copy of the original's key, value and headers. Suppose that a filter masks the values in the topic
// "customers". That filter does not cover "dlq.customers", so a consumer could read the unmasked values there.
//
// So a letterGuard reads each letter's original, passes both records through the request's filters, and compares the
// results. If the letter would show something that differs from the original, the guard removes the copy.

const (
	// One read of originals asks for originalBytes, and filters the records of up to originalOffsets offsets. It
	// covers more than one record, so that the following letters can use its result too.
	originalBytes, originalOffsets = 16 << 10, 1024
	// An original may itself be a dead letter. maxLetterHops limits how far such a chain is followed, because forged
	// letters may form a cycle.
	maxLetterHops = 3
)

// fetchFilters are the filters that a request has passed on its way to the handler, outermost first.
type fetchFilters []*filter

type fetchFiltersKey struct{}

// guarded returns middleware that filters a response with f. apply is filter.fetch or filter.shareFetch.
//
// If f is the innermost of the request's filters, the middleware first applies a letterGuard. Only at that point are
// the dead letters still as they were stored.
func guarded[Q kmsg.Request, R kmsg.Response](
	f *filter, apply func(*filter, context.Context, handler.Call, Q, R) error,
) func(context.Context, handler.Call, Q, Next[R]) (R, error) {
	return func(ctx context.Context, call handler.Call, req Q, next Next[R]) (R, error) {
		ctx, passed := passedFilters(ctx)
		*passed = append(*passed, f)
		depth := len(*passed)
		resp, err := next(ctx)
		if err != nil {
			return resp, err
		}
		if innermost := depth == len(*passed); innermost {
			guard := letterGuard{store: f.store, filters: *passed}
			defer guard.close()
			if err := apply(guard.asFilter(f), ctx, call, req, resp); err != nil {
				return resp, err
			}
		}
		return resp, apply(f, ctx, call, req, resp)
	}
}

// passedFilters returns a request's list of filters. The outermost filter adds it to the context.
func passedFilters(ctx context.Context) (context.Context, *fetchFilters) {
	if passed, ok := ctx.Value(fetchFiltersKey{}).(*fetchFilters); ok {
		return ctx, passed
	}
	passed := new(fetchFilters)
	return context.WithValue(requests.WithFilter(ctx), fetchFiltersKey{}, passed), passed
}

func (filters fetchFilters) cover(topic string) bool {
	return slices.ContainsFunc(filters, func(f *filter) bool { return f.covers(topic) })
}

// apply passes a record through the filters that cover its topic, innermost first, as they see a response.
func (filters fetchFilters) apply(ctx context.Context, call handler.Call, r *Record) error {
	topic, partition := r.Topic, r.Partition
	for _, f := range slices.Backward(filters) {
		if !f.covers(topic) {
			continue
		}
		r.Topic, r.Partition = topic, partition // the filter before may have changed them
		if err := f.Fetch(ctx, call, r); err != nil {
			return err
		}
	}
	return nil
}

// letterGuard checks the dead letters in one response.
//
// Filtering the letter's copy as if it were the original would not be enough: the copy lacks the original's topic and
// timestamp, on which a filter may decide. So the guard reads and filters the original itself. It compares the
// headers separately from the key and value, because letters from older releases have no copy of the headers.
type letterGuard struct {
	store   backend.Backend
	filters fetchFilters
	hops    int // 0 for the letters in the response, 1 for their originals that are letters, and so on

	// The fields below are set at the first read of originals.
	editor   *editor
	inner    *letterGuard // for originals that are dead letters
	reserved int          // the bytes of the largest read
	// source is the partition from which originals were last read. For each offset of that read, visible has the
	// digest of the record as the caller would get it. The digest is zero if a filter rejects the record.
	source  origin
	visible map[int64]digest
}

// origin is the partition of a dead letter's original.
type origin struct {
	topic     string
	partition int32
}

// digest identifies the parts of a record that a dead letter copies.
type digest struct{ keyAndValue, headers [sha256.Size]byte }

func digestOf(r *Record) (d digest) {
	h := sha256.New()
	_, _ = fmt.Fprintln(h, len(r.Key))
	h.Write(r.Key)
	h.Write(r.Value)
	h.Sum(d.keyAndValue[:0])

	h.Reset()
	for _, header := range r.Headers {
		if isCopied(header) {
			_, _ = fmt.Fprintln(h, len(header.Key), len(header.Value), header.Key)
			h.Write(header.Value)
		}
	}
	h.Sum(d.headers[:0])
	return d
}

// isCopied reports whether a header is the original's own, rather than one that describes its failure.
func isCopied(h Header) bool { return !strings.HasPrefix(h.Key, share.DeadLetterHeader) }

// unreadOriginal means that the backend failed to read an original. The response then ends before the letter's batch,
// and the consumer has to fetch it again.
type unreadOriginal struct{ error }

func (g *letterGuard) close() {
	if g.editor != nil {
		g.editor.close()
		g.inner.close()
	}
}

// asFilter returns a filter like f that applies the guard to all dead-letter topics.
func (g *letterGuard) asFilter(f *filter) *filter {
	letters := *f
	letters.Filter = Filter{Topics: []string{share.DeadLetterPrefix + "*"}, Fetch: g.check}
	return &letters
}

// protects reports whether a filter may withhold a topic's records. A dead-letter topic can have copies from any other.
func (g *letterGuard) protects(topic string) bool {
	return g.filters.cover(topic) || isLetterTopic(topic)
}

func isLetterTopic(topic string) bool { return strings.HasPrefix(topic, share.DeadLetterPrefix) }

// check is the filter function for dead-letter topics. It removes the parts of a letter's copy that differ from what
// the caller would get of the original. If the original is gone, or the caller may not read it, check removes the
// whole copy.
func (g *letterGuard) check(ctx context.Context, call handler.Call, letter *Record) error {
	source, offset := originOf(letter)
	hasCopy := letter.Key != nil || letter.Value != nil || slices.ContainsFunc(letter.Headers, isCopied)
	if source.topic == "" || !hasCopy || !g.protects(source.topic) {
		return nil
	}
	shown, err := g.preview(ctx, call, letter)
	if err != nil {
		return err
	}
	if _, known := g.visible[offset]; !known || source != g.source {
		if err := g.read(ctx, call, source, offset); err != nil {
			return err
		}
	}
	original := g.visible[offset]
	if shown != original && slices.ContainsFunc(letter.Headers, isCopied) {
		// Filters may treat the key and value differently once these headers are gone.
		letter.Headers = slices.DeleteFunc(letter.Headers, isCopied)
		shown, err = g.preview(ctx, call, letter)
		if err != nil {
			return err
		}
	}
	if shown.keyAndValue != original.keyAndValue {
		letter.Key, letter.Value = nil, nil
	}
	return nil
}

// preview returns the digest of what the filters will make of a letter.
func (g *letterGuard) preview(ctx context.Context, call handler.Call, letter *Record) (digest, error) {
	shown := letter.clone()
	err := g.filters.apply(ctx, call, shown)
	return digestOf(shown), err
}

// read replaces g.visible with the originals in source from an offset on. It leaves out those that are deleted or
// corrupt, or that the caller may not read.
func (g *letterGuard) read(ctx context.Context, call handler.Call, source origin, offset int64) error {
	g.source = source
	g.visible = map[int64]digest{}
	if g.hops == maxLetterHops || !call.AllowedUnaudited(ctx, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, source.topic) {
		return nil
	}
	batches, err := g.readBatches(ctx, offset)
	switch {
	case errors.Is(err, backend.ErrUnknownTopic), errors.Is(err, backend.ErrUnknownPartition), errors.Is(err, backend.ErrOffsetOutOfRange):
		return nil
	case err != nil:
		return unreadOriginal{err}
	}
	if len(batches) > g.reserved {
		if err := call.Reserve(ctx, int64(len(batches)-g.reserved)); err != nil {
			return err
		}
		g.reserved = len(batches)
	}
	return g.observeBatches(ctx, call, batches, offset)
}

func (g *letterGuard) readBatches(ctx context.Context, offset int64) ([]byte, error) {
	topic, err := g.store.Topic(ctx, g.source.topic)
	if err != nil {
		return nil, err
	}
	id := backend.Partition{Topic: topic.ID, Index: g.source.partition}
	batches, _, err := g.store.Read(ctx, backend.Read{Partition: id, Offset: offset, MaxBytes: originalBytes, AtLeastOne: true})
	return batches, err
}

// observeBatches adds the records of up to originalOffsets offsets to visible.
func (g *letterGuard) observeBatches(ctx context.Context, call handler.Call, batches []byte, from int64) error {
	if g.editor == nil {
		g.editor = newEditor(call, nil)
		g.inner = &letterGuard{store: g.store, filters: g.filters, hops: g.hops + 1}
	}
	g.editor.fn = func(ctx context.Context, call handler.Call, r *Record) error {
		if at := g.editor.offset; at < from || at-from >= originalOffsets {
			return nil
		}
		return g.observe(ctx, call, r.clone())
	}
	for len(batches) > 0 {
		batch, rest, err := record.Parse(batches)
		if err != nil {
			break
		}
		batches = rest
		if batch.Control() {
			continue
		}
		_, err = g.editor.edit(ctx, g.source.topic, g.source.partition, batch, nil)
		if _, corrupt := errors.AsType[badBatch](err); err != nil && !corrupt {
			return err
		}
	}
	return nil
}

// observe filters an original, which is a copy of the editor's current record, and adds the result to g.visible.
func (g *letterGuard) observe(ctx context.Context, call handler.Call, original *Record) (err error) {
	if isLetterTopic(original.Topic) {
		err = g.inner.check(ctx, call, original)
	}
	if err == nil {
		err = g.filters.apply(ctx, call, original)
	}
	if _, rejected := errors.AsType[*rejection](err); rejected {
		g.visible[g.editor.offset] = digest{}
		return nil
	}
	g.visible[g.editor.offset] = digestOf(original)
	return err
}

// originOf returns the record that a dead letter names. The topic is empty for any other record.
func originOf(letter *Record) (source origin, offset int64) {
	for _, h := range letter.Headers {
		switch h.Key {
		case share.DeadLetterHeader + "topic":
			source.topic = string(h.Value)
		case share.DeadLetterHeader + "partition":
			index, _ := strconv.ParseUint(string(h.Value), 10, 31)
			source.partition = int32(index) // #nosec G115 -- parsed as 31 bits
		case share.DeadLetterHeader + "offset":
			offset, _ = strconv.ParseInt(string(h.Value), 10, 64)
		}
	}
	return source, offset
}

func (r *Record) clone() *Record {
	c := *r
	c.Key = bytes.Clone(r.Key)
	c.Value = bytes.Clone(r.Value)
	c.Headers = slices.Clone(r.Headers)
	for i := range c.Headers {
		c.Headers[i].Value = bytes.Clone(c.Headers[i].Value)
	}
	return &c
}
