package copier

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// importer writes chunks to mirrors. An import request appends the source's batches at their own offsets, without
// decompressing them. It names the offset at which the mirror must end, so the target refuses an import that is late or
// repeated.
type importer struct {
	link         *link
	roundBytes   int             // about how many bytes of batches one request carries
	requestLimit int             // the size of the largest request that the target accepts
	buffer       cluster.Batches // the batches of one request; it is reused for the next
}

// delivery is one task's part of an import request.
type delivery struct {
	task        *task
	batches     []byte
	recordCount int64
}

// write imports as much of the tasks' chunks as one request holds.
func (w *importer) write(ctx context.Context, tasks []*task) error {
	deliveries, entries := w.pack(ctx, tasks)
	imports := make([]cluster.Import, len(deliveries))
	for i, d := range deliveries {
		job := d.task.job
		imports[i] = cluster.Import{
			Ref:          job.Target,
			MirrorSource: job.MirrorSource,
			ExpectedEnd:  job.Stored.TargetEnd,
			Batches:      d.batches,
		}
	}
	if err := w.link.throttleAndStore(ctx, len(w.buffer.Bytes), entries); err != nil {
		return err
	}
	for i, response := range w.link.target.Import(ctx, imports) {
		w.handleResponse(deliveries[i], response)
	}
	return ctx.Err()
}

// pack moves batches from the chunks to the buffer. Once that is full, the other chunks wait for the next request. pack
// also returns the entries that the jobs need stored before the request is sent.
func (w *importer) pack(ctx context.Context, tasks []*task) (deliveries []delivery, entries []state.Entry) {
	w.buffer.Bytes = w.buffer.Bytes[:0]
	if cap(w.buffer.Bytes) > 2*maxRoundBytes {
		w.buffer.Bytes = nil // a huge batch has grown the buffer, so release the memory
	}
	for _, t := range tasks {
		if !t.hasChunk() {
			continue
		}
		// Add fills offsets that have no record to copy with an empty batch. If the mirror ends at 5, and the chunk has
		// only aborted records at 5 to 7, the result is one batch without records, which moves the mirror's end to 8.
		batches, recordCount, err := w.buffer.Add(ctx, t.chunk, t.job.Stored.TargetEnd, w.roundBytes)
		switch {
		case err != nil:
			t.dropChunk(partition.SourceFailed{Err: err})
		case len(batches)+RequestOverhead > w.requestLimit:
			t.dropChunk(partition.TooLarge{BatchBytes: len(batches), RequestLimit: w.requestLimit})
		case len(batches) > 0:
			// If the source's offsets have a gap, compaction may have removed a tombstone there, which the mirror then never
			// gets. Unless the job can rule that out, it asks for the keys of both sides to be compared later.
			actions := t.job.Handle(partition.Packed{SpansGap: t.chunk.CrossedGap})
			entries = append(entries, actions.Entries...)
			deliveries = append(deliveries, delivery{task: t, batches: batches, recordCount: recordCount})
		case t.chunk.Empty(): // the fetch has brought nothing that moves the position
			t.dropChunk(partition.Stalled{})
		}
	}
	return deliveries, entries
}

// handleResponse reports the target's response to the job. If the job accepts it, the position becomes the mirror's new
// log end offset. That needs no entry in the state topic, because the mirror itself shows how far it has come.
// Otherwise the chunk is discarded, and fetched again later.
func (w *importer) handleResponse(d delivery, response cluster.Imported) {
	if response.Err == nil {
		w.link.countCopied(d.recordCount, len(d.batches))
	}
	job := d.task.job
	actions := job.Handle(partition.Imported{Err: response.Err})
	if actions.NextStep != partition.MoveToMirrorEnd {
		d.task.chunk = nil
		return
	}
	w.link.reduceRemaining(response.End - job.Stored.TargetEnd)
	job.Stored.SetMirrorBounds(response.Start, response.End)
	d.task.dropChunkUnlessUsable()
}
