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
	"github.com/iggykafka/gateway/internal/feature/share"
	"github.com/iggykafka/gateway/internal/feature/share/shareapi"
	"github.com/iggykafka/gateway/internal/feature/share/window"
)

// shareFetch filters the batches of a ShareFetch response.
//
// It removes rejected records from the acquired ranges too, or the member would acknowledge them
// as gaps. The handler releases whatever the final response does not list.
func (f *filter) shareFetch(ctx context.Context, call handler.Call, req *kmsg.ShareFetchRequest, resp *kmsg.ShareFetchResponse) error {
	run := shareFetchRun{filter: f, call: call, delivery: share.DeliveryOf(ctx), editor: newEditor(ctx, call, f.Fetch)}
	defer run.editor.close()
	frame := math.MaxInt
	if call.MaxFrame > 0 {
		frame = call.MaxFrame / 2 // the ranges may grow too
	}
	run.spare = max(0, min(int(req.MaxBytes), call.MaxBytes(), frame)-shareapi.FetchResponseSize(resp))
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
	// hasRecords and spare are as in fetchRun.
	hasRecords bool
	spare      int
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
			r.delivery.Postpone(id, 0)
			p.Records, p.AcquiredRecords = []byte{}, nil
			shareapi.FailFetch(p, lookupErr)
		case filtered:
			if err := r.filterPartition(ctx, name, id, p); err != nil {
				return err
			}
		case r.spare < 0:
			r.delivery.Postpone(id, 0)
			r.spare, p.Records, p.AcquiredRecords = r.spare+len(p.Records), []byte{}, nil
		}
		r.hasRecords = r.hasRecords || len(p.Records) > 0
	}
	return nil
}

func (r *shareFetchRun) filterPartition(ctx context.Context, topic string, id backend.Partition, p *kmsg.ShareFetchResponseTopicPartition) error {
	var (
		stored  = p.Records
		out     = output{records: stored[:0:0], stored: stored}
		removed []window.Range
		next    int64 // the offset after the batches in out
	)
	for rest := stored; len(rest) > 0; {
		batch, after, err := record.Parse(rest)
		var edited []byte
		rejected := removed
		if err != nil {
			err = badBatch{err}
		} else if !batch.Control() {
			edited, err = r.editor.edit(ctx, topic, p.Partition, batch, func(int32, error) {
				r.rejected.fetch.Inc()
				rejected = append(rejected, window.Range{First: r.editor.offset, Last: r.editor.offset})
			})
		}
		bad, isBad := errors.AsType[badBatch](err)
		unread, isUnread := errors.AsType[unreadOriginal](err)
		if err != nil && !isBad && !isUnread {
			return err
		}
		added := false
		if err == nil {
			first := !r.hasRecords && len(out.records) == 0
			if added, err = out.add(ctx, r.call, batch.Bytes, edited, len(stored)+r.spare, first); err != nil {
				return err
			}
		}
		if !added {
			removed = append(removed, window.Range{First: next, Last: math.MaxInt64})
			if isBad && len(out.records) == 0 { // it counts as delivered, so the group gets past it
				r.warn(topic, p.Partition, batch.BaseOffset, bad)
				p.ErrorCode, next = kerr.CorruptMessage.Code, batch.LastOffset()+1
			}
			if isUnread && len(out.records) == 0 {
				shareapi.FailFetch(p, unread.error)
			}
			r.delivery.Postpone(id, next)
			break
		}
		rest, removed, next = after, rejected, batch.LastOffset()+1
	}
	p.Records, p.AcquiredRecords = out.records, shareapi.EncodeAcquired(window.Subtract(shareapi.DecodeAcquired(p.AcquiredRecords), removed))
	if len(p.AcquiredRecords) == 0 {
		p.Records = []byte{}
	}
	r.spare -= len(p.Records) - len(stored)
	return nil
}
