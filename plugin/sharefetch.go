package plugin

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/groups/share"
	"github.com/iggykafka/gateway/internal/groups/share/shareapi"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// shareFetch filters the batches of a ShareFetch response.
//
// The response also lists the ranges of offsets that the member has acquired. Rejected records are removed from those
// ranges too. Otherwise the member would acknowledge them as gaps, that is, as offsets without records. Afterwards,
// the ShareFetch handler releases every acquired record that the final response does not list. A release counts as a
// delivery attempt, unless the record was "postponed" with share.Delivery.Postpone.
func (f *filter) shareFetch(ctx context.Context, call handler.Call, req *kmsg.ShareFetchRequest, resp *kmsg.ShareFetchResponse) error {
	run := shareFetchRun{filter: f, call: call, delivery: share.DeliveryOf(ctx), editor: newEditor(call, f.Fetch)}
	defer run.editor.close()
	frame := math.MaxInt
	if call.MaxFrame > 0 {
		frame = call.MaxFrame / 2 // leave space for the acquired ranges, which rejections can split
	}
	limit := min(int(req.MaxBytes), call.MaxBytes(), frame)
	size := shareapi.FetchResponseSize(resp)
	run.editor.responseBytes = size
	run.spare = max(0, limit-size)
	for i := range resp.Topics {
		if err := run.filterTopic(ctx, &resp.Topics[i]); err != nil {
			return err
		}
	}
	return nil
}

// shareFetchRun is the state of filtering one response.
type shareFetchRun struct {
	*filter
	call     handler.Call
	delivery *share.Delivery
	editor   *editor
	// turn ends the response early if it has used the filters' memory for long, and other requests wait for that.
	turn turn
	// hasRecords is set once the response has a batch. The first batch is sent whatever its size.
	hasRecords bool
	// spare is how many bytes the response may still grow. It becomes negative if the first batch grows by more.
	spare int
}

func (r *shareFetchRun) filterTopic(ctx context.Context, t *kmsg.ShareFetchResponseTopic) error {
	if !slices.ContainsFunc(t.Partitions, func(p kmsg.ShareFetchResponseTopicPartition) bool { return len(p.Records) > 0 }) {
		return nil
	}
	name, filtered, lookupErr := r.match(ctx, firstTopicIDVersion, "", t.TopicID)
	for i := range t.Partitions {
		p := &t.Partitions[i]
		id := backend.Partition{Topic: t.TopicID, Index: p.Partition}
		switch {
		case len(p.Records) == 0:
		case lookupErr != nil:
			r.postponeAll(id, p)
			shareapi.FailFetch(p, lookupErr)
		case filtered:
			if err := r.filterPartition(ctx, name, id, p); err != nil {
				return err
			}
		case r.spare < 0: // an earlier partition has grown into this one's space
			r.spare += len(p.Records)
			r.postponeAll(id, p)
		}
		r.hasRecords = r.hasRecords || len(p.Records) > 0
	}
	return nil
}

// postponeAll leaves all of a partition's records to a later request.
func (r *shareFetchRun) postponeAll(id backend.Partition, p *kmsg.ShareFetchResponseTopicPartition) {
	r.delivery.Postpone(id, 0)
	p.Records = []byte{}
	p.AcquiredRecords = nil
}

// sharePartition is the state of filtering one partition of a response.
type sharePartition struct {
	topic    string
	id       backend.Partition
	response *kmsg.ShareFetchResponseTopicPartition

	out     output         // the filtered batches so far
	next    int64          // the offset after the batches in out
	removed []window.Range // the offsets that the member does not get
}

// errResponseFull means that a filtered batch does not fit in the response, or that the request's turn is over.
var errResponseFull = errors.New("the response is full")

// filterPartition replaces a partition's batches with filtered ones, up to the first that cannot be delivered.
func (r *shareFetchRun) filterPartition(ctx context.Context, topic string, id backend.Partition, response *kmsg.ShareFetchResponseTopicPartition) error {
	stored := response.Records
	p := &sharePartition{topic: topic, id: id, response: response, out: output{records: stored[:0:0], stored: stored}}
	if err := r.addBatches(ctx, p, stored); err != nil {
		return err
	}
	acquired := window.Subtract(shareapi.DecodeAcquired(response.AcquiredRecords), p.removed)
	response.AcquiredRecords = shareapi.EncodeAcquired(acquired)
	response.Records = p.out.records
	if len(response.AcquiredRecords) == 0 {
		response.Records = []byte{}
	}
	r.spare -= len(response.Records) - len(stored)
	return nil
}

func (r *shareFetchRun) addBatches(ctx context.Context, p *sharePartition, stored []byte) error {
	limit := len(stored) + r.spare
	for len(stored) > 0 {
		batch, rest, err := record.Parse(stored)
		if err != nil {
			// The ShareFetch handler returns only batches that it has parsed, so other code has damaged this one. Its
			// offsets are unknown, so stopAt cannot count it as delivered.
			return r.stopAt(p, batch, badBatch{err})
		}
		if err := r.addBatch(ctx, p, batch, limit); err != nil {
			return r.stopAt(p, batch, err)
		}
		stored = rest
	}
	return nil
}

// addBatch filters a batch, and adds it to the partition's output within a limit on its bytes.
func (r *shareFetchRun) addBatch(ctx context.Context, p *sharePartition, batch record.Batch, limit int) error {
	if !r.turn.continues(&r.editor.workspace) {
		return errResponseFull
	}
	edited, rejected, err := r.edit(ctx, p, batch)
	if err != nil {
		return err
	}
	first := !r.hasRecords && len(p.out.records) == 0
	added, err := p.out.add(ctx, r.call, batch.Bytes, edited, limit, first)
	if err != nil {
		return err
	}
	if !added {
		return errResponseFull
	}
	p.removed = append(p.removed, rejected...)
	p.next = batch.LastOffset() + 1
	return nil
}

// edit returns a filtered batch, or nil if nothing has changed, and the offsets that the filter has rejected.
func (r *shareFetchRun) edit(ctx context.Context, p *sharePartition, batch record.Batch) (edited []byte, rejected []window.Range, err error) {
	if batch.Control() {
		return nil, nil, nil
	}
	edited, err = r.editor.edit(ctx, p.topic, p.id.Index, batch, func(int32, error) {
		r.rejected.fetch.Inc()
		rejected = append(rejected, window.Range{First: r.editor.offset, Last: r.editor.offset})
	})
	return edited, rejected, err
}

// stopAt ends a partition's output before batch, which could not be added because of cause. It leaves that batch and
// the following ones to a later request. If the output is still empty, the cause decides what the member gets:
//
//   - errResponseFull: no records and no error.
//   - badBatch, an error in the batch itself: CORRUPT_MESSAGE.
//   - unreadOriginal, a failure to read the record that a dead letter copies: the backend's error.
//
// Any other cause must close the connection, and stopAt only returns it.
func (r *shareFetchRun) stopAt(p *sharePartition, batch record.Batch, cause error) error {
	bad, isBad := errors.AsType[badBatch](cause)
	unread, isUnread := errors.AsType[unreadOriginal](cause)
	if !isBad && !isUnread && !errors.Is(cause, errResponseFull) {
		return cause
	}
	p.removed = append(p.removed, window.Range{First: p.next, Last: math.MaxInt64})
	postponeFrom := p.next
	switch {
	case len(p.out.records) > 0: // the member gets these first, and any error in a later response
	case isBad:
		r.warn(p.topic, p.id.Index, batch.BaseOffset, bad)
		p.response.ErrorCode = kerr.CorruptMessage.Code
		postponeFrom = batch.LastOffset() + 1 // the bad batch counts as delivered, so that the group gets past it
	case isUnread:
		shareapi.FailFetch(p.response, unread.error)
	}
	r.delivery.Postpone(p.id, postponeFrom)
	return nil
}
