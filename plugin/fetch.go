package plugin

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/health/cause"
	"github.com/iggykafka/gateway/internal/storage/gapmarker"
)

// fetch filters the batches of a Fetch response.
//
// If the last records of a batch are rejected, the consumer must still advance past their offsets. So a gap marker
// (package gapmarker) follows the batch. In Fetch versions that cannot have such a marker, the batch keeps its range
// of offsets instead, as after compaction.
//
// A filter may enlarge batches. Those that no longer fit the response are cut from the end of their partition, and
// the consumer fetches them again. The same happens to the batches that are not yet filtered when the request has to
// make way for others (turns.go).
func (f *filter) fetch(ctx context.Context, call handler.Call, req *kmsg.FetchRequest, resp *kmsg.FetchResponse) error {
	run := fetchRun{filter: f, call: call, req: req, resp: resp}
	defer run.close()
	topics := f.rotation.order(resp.Topics)
	for i := range topics {
		if err := run.filterTopic(ctx, &topics[i]); err != nil {
			return err
		}
	}
	if run.turn.over {
		f.rotation.extend()
	}
	return nil
}

// fetchRun is the state of filtering one response.
type fetchRun struct {
	*filter
	call handler.Call
	req  *kmsg.FetchRequest
	resp *kmsg.FetchResponse
	// hasRecords is set once the response has a batch. The first batch is sent whatever
	// its size (KIP-74), or the consumer could never get past it.
	hasRecords bool
	turn       turn

	// The fields below are set at the first filtered topic.
	editor *editor
	// spare is how many bytes the response may still grow. It becomes negative if the first batch, which is sent
	// whatever its size, grows by more. Later partitions then lose batches until the response fits again.
	spare int
	asked map[partitionKey]*kmsg.FetchRequestTopicPartition
}

func (r *fetchRun) close() {
	if r.editor != nil {
		r.editor.close()
	}
}

func (r *fetchRun) filterTopic(ctx context.Context, t *kmsg.FetchResponseTopic) error {
	var (
		name             string
		filtered, looked bool
		lookupErr        error
	)
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if len(p.RecordBatches) == 0 {
			continue
		}
		if !looked {
			name, filtered, lookupErr = r.match(ctx, r.req.Version, t.Topic, t.TopicID)
			looked = true
		}
		switch {
		case errors.Is(lookupErr, backend.ErrUnknownTopic): // deleted since it was read
			failPartition(p, kerr.UnknownTopicID.Code)
		case lookupErr != nil:
			failPartition(p, errcode.ForFetch(lookupErr))
		case filtered:
			if err := r.filterPartition(ctx, name, t, p); err != nil {
				return err
			}
		case r.spare < 0: // an earlier partition has grown into this one's space
			r.spare += len(p.RecordBatches)
			p.RecordBatches = []byte{}
		}
		r.hasRecords = r.hasRecords || len(p.RecordBatches) > 0
	}
	return nil
}

func failPartition(p *kmsg.FetchResponseTopicPartition, code int16) {
	p.ErrorCode, p.RecordBatches = code, []byte{}
}

// prepare sets the editor, spare and asked. It runs at the first filtered partition, so that a response without
// filtered records avoids this work.
func (r *fetchRun) prepare() {
	r.editor = newEditor(r.call, r.Fetch)
	r.editor.marksGaps = gapmarker.Usable(r.req.Version)
	r.asked = map[partitionKey]*kmsg.FetchRequestTopicPartition{}
	for _, t := range r.req.Topics {
		for i := range t.Partitions {
			r.asked[partitionKey{t.Topic, t.TopicID, t.Partitions[i].Partition}] = &t.Partitions[i]
		}
	}
	// Upper bounds for the encoded size of everything but the records.
	const fixed, perTopic, perPartition, perAborted = 32, 32, 64, 17
	records, overhead := 0, fixed
	for _, t := range r.resp.Topics {
		overhead += perTopic + len(t.Topic)
		for i := range t.Partitions {
			records += len(t.Partitions[i].RecordBatches)
			overhead += perPartition + perAborted*len(t.Partitions[i].AbortedTransactions)
		}
	}
	r.editor.responseBytes = records
	frame := math.MaxInt
	if r.call.MaxFrame > 0 {
		frame = r.call.MaxFrame - overhead
	}
	r.spare = max(0, min(int(r.req.MaxBytes), r.call.MaxBytes(), frame)-records)
}

// filterPartition replaces a partition's batches with filtered ones, up to the first that cannot be delivered.
func (r *fetchRun) filterPartition(ctx context.Context, topic string, t *kmsg.FetchResponseTopic, p *kmsg.FetchResponseTopicPartition) error {
	if r.editor == nil {
		r.prepare()
	}
	stored := p.RecordBatches
	// In a fetch session, the response can have partitions that the request does not list.
	asked, listed := r.asked[partitionKey{t.Topic, t.TopicID, p.Partition}]
	limit := len(stored)
	if listed {
		limit = max(limit, int(asked.PartitionMaxBytes))
	}
	limit = min(len(stored)+r.spare, limit)
	out := output{records: stored[:0:0], stored: stored}
	for rest := stored; len(rest) > 0 && r.turn.continues(&r.editor.workspace); {
		batch, after, err := record.Parse(rest)
		var edited []byte
		if err != nil {
			err = badBatch{err}
		} else if !batch.Control() {
			edited, err = r.editor.edit(ctx, topic, p.Partition, batch, func(int32, error) { r.rejected.fetch.Inc() })
		}
		if err != nil {
			if fatal := r.stopAt(ctx, topic, p, batch, len(out.records) > 0, err); fatal != nil {
				return fatal
			}
			break
		}
		// An inner filter may have put gap markers after this batch. Keep or cut them together with the batch,
		// because the batch alone may end before the fetch offset.
		markers := gapmarker.Leading(after)
		after = after[len(markers):]
		if edited != nil {
			edited = append(edited, markers...)
		}
		if !listed && len(out.records) == 0 {
			// The partition's size limit is unknown here, because only the fetch session has it. Allow the first
			// batch even so, if the response has space for it: a single batch may exceed a partition's limit.
			limit = min(len(stored)+r.spare, max(limit, len(edited)))
		}
		first := !r.hasRecords && len(out.records) == 0
		added, err := out.add(ctx, r.call, rest[:len(rest)-len(after)], edited, limit, first)
		if err != nil {
			return err
		}
		if !added {
			break
		}
		rest = after
	}
	// The editor adds no gap markers in older versions. If filtering has left no record from the fetch offset on,
	// gapmarker.For returns what takes the consumer past those offsets instead.
	if listed && out.copied && !gapmarker.Usable(r.req.Version) {
		if gap := gapmarker.For(ctx, r.req.Version, out.records, asked.FetchOffset); gap != nil && len(gap) <= limit {
			out.records = gap
		}
	}
	r.spare -= len(out.records) - len(stored)
	p.RecordBatches = out.records
	return nil
}

// stopAt handles the error of a batch that could not be filtered. If the error must close the connection, stopAt
// only returns it. hasEarlier reports whether the response has earlier batches of the partition.
func (r *fetchRun) stopAt(
	ctx context.Context, topic string, p *kmsg.FetchResponseTopicPartition, batch record.Batch, hasEarlier bool, err error,
) error {
	bad, isBad := errors.AsType[badBatch](err)
	unread, isUnread := errors.AsType[unreadOriginal](err)
	switch {
	case !isBad && !isUnread:
		return err
	case hasEarlier: // the consumer gets those first, and its next fetch starts at this batch
	case isBad:
		r.warn(topic, p.Partition, batch.BaseOffset, bad)
		cause.Note(ctx, fmt.Errorf("plugin %s cannot filter a stored batch: %w", r.plugin, bad))
		p.ErrorCode = kerr.CorruptMessage.Code
	case isUnread:
		p.ErrorCode = errcode.ForFetch(unread.error)
	}
	return nil
}

func (f *filter) warn(topic string, partition int32, offset int64, err error) {
	f.warnings.Do(func() {
		f.log.Warn("cannot filter a stored batch; consumers receive CORRUPT_MESSAGE at its offset", zap.String("plugin", f.plugin),
			zap.String("topic", topic), zap.Int32("partition", partition), zap.Int64("offset", offset), zap.Error(err))
	})
}

// output collects the batches of one partition. It is a prefix of the stored bytes until a
// batch changes, and a copy from then on.
type output struct {
	records []byte
	stored  []byte
	copied  bool
}

// add appends the edited batch, or the original if edited is nil. It reports false if the
// batch exceeds limit or the memory that responses may use. Neither applies to the first
// batch of a response, which waits for memory.
func (o *output) add(ctx context.Context, call handler.Call, original, edited []byte, limit int, first bool) (bool, error) {
	batch := edited
	if edited == nil {
		batch = original
	}
	size := len(o.records) + len(batch)
	if size > limit && !first {
		return false, nil
	}
	if edited == nil && !o.copied {
		o.records = o.stored[:size:size]
		return true, nil
	}
	if size > cap(o.records) { // always at the first change
		capacity := max(size, min(2*size, limit))
		// Do not wait with ElasticMemory.AwaitBuffer. It would release the handler's buffer, which holds o.stored.
		reserved, err := call.ElasticMemory().TryReserve(ctx, int64(capacity))
		if err == nil && !reserved && first {
			capacity = size
			err = call.Reserve(ctx, int64(size))
			reserved = true
		}
		if err != nil || !reserved {
			return false, err
		}
		o.records, o.copied = append(make([]byte, 0, capacity), o.records...), true
	}
	o.records = append(o.records, batch...)
	return true, nil
}
