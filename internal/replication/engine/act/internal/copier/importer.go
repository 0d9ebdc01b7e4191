package copier

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the last step of a worker's loop (worker.go) if the target partitions are mirrors. An import request
// appends the source's batches at their own offsets, without decompressing them. It names the offset at which the
// mirror must end, so the target refuses an import that is late or repeated.

// importer is the writer for mirrors.
type importer struct {
	*link
	roundBytes   int             // about how many bytes of batches one request carries
	requestLimit int             // the size of the largest request that the target accepts
	batches      cluster.Batches // the buffer for the batches of one request
}

// delivery is one task's part of an import request, with its size for the progress counters.
type delivery struct {
	*task
	records int64
	bytes   int
}

// write imports as much of the tasks' chunks as one request holds.
func (w *importer) write(ctx context.Context, tasks []*task) error {
	imports, deliveries, entries := w.pack(ctx, tasks)
	if err := w.throttleAndStore(ctx, len(w.batches.Bytes), entries); err != nil {
		return err
	}
	for i, got := range w.target.Import(ctx, imports) {
		w.imported(deliveries[i], got)
	}
	return ctx.Err()
}

// pack moves batches from the chunks into imports, and returns a delivery for each import. The entries must be
// stored before the imports are sent. A task whose batches cannot be sent loses its chunk, and its machine is told why.
func (w *importer) pack(ctx context.Context, tasks []*task) (imports []cluster.Import, deliveries []delivery, entries []state.Entry) {
	w.batches.Bytes = w.batches.Bytes[:0]
	if cap(w.batches.Bytes) > 2*maxRoundBytes {
		w.batches.Bytes = nil // a huge batch has grown the buffer, so release the memory
	}
	for _, t := range tasks {
		if t.chunk == nil {
			continue
		}
		// Add moves batches from the chunk to the buffer, until the buffer has about roundBytes. It returns the batches
		// that it has added, which are to follow the mirror's end, and the number of records in them. If the buffer is
		// full, it adds none, and the chunk waits for the next request. Offsets without records, up to the chunk's
		// Next, are encoded as a gap, so even a chunk without records can yield bytes to import.
		batches, records, err := w.batches.Add(ctx, t.chunk, t.Stored.TargetEnd, w.roundBytes)
		switch {
		case err != nil:
			t.drop(partition.SourceFailed{Err: err})
		case len(batches) > w.requestLimit-RequestOverhead: // no request can hold them beside its headers
			t.drop(partition.TooLarge{Bytes: len(batches), Limit: w.requestLimit})
		case len(batches) > 0:
			// If the batches span a gap that may have held a tombstone, the target could keep a deleted key. The
			// machine then returns an entry that makes the run compare the keys of both sides later.
			actions := t.Handle(partition.Packed{SpansGap: t.chunk.PassedGap})
			entries = append(entries, actions.Entries...)
			imports = append(imports, cluster.Import{Ref: t.Target, MirrorSource: t.MirrorSource, ExpectedEnd: t.Stored.TargetEnd, Batches: batches})
			deliveries = append(deliveries, delivery{t, records, len(batches)})
		case t.chunk.Empty(): // the fetch has brought nothing that moves the position
			t.drop(partition.Stalled{})
		}
	}
	return imports, deliveries, entries
}

// imported reports the target's response for one task to its machine. If the machine accepts the response, the task's
// position becomes the mirror's new log end offset. Otherwise the chunk is discarded, and fetched again later.
func (w *importer) imported(d delivery, got cluster.Imported) {
	if got.Err == nil {
		w.count(d.records, d.bytes)
	}
	actions := d.Handle(partition.Imported{Err: got.Err})
	if actions.NextStep != partition.MoveToMirrorEnd { // the machine does not accept the response
		d.chunk = nil
		return
	}
	// got has the mirror's log start and log end offsets after the import. A mirror keeps the source's offsets, so its
	// end is also the position.
	w.progress.Remaining.Add(d.Stored.TargetEnd - got.End) // subtracts the imported offsets
	d.Stored.SetMirrorBounds(got.Start, got.End)           // moves the position in memory only, because the mirror itself records it
	d.dropChunkUnlessUsable()
}
