package copier

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// importer writes to mirrors. It imports the source's batches as they are.
type importer struct {
	*link
	roundBytes, requestLimit int
	batches                  cluster.Batches // of one request
}

// delivery is an import in flight.
type delivery struct {
	*task
	records int64
	bytes   int
}

func (w *importer) write(ctx context.Context, tasks []*task) error {
	var (
		imports    []cluster.Import
		deliveries []delivery
		entries    []state.Entry
	)
	w.batches.Bytes = w.batches.Bytes[:0]
	if cap(w.batches.Bytes) > 2*maxRoundBytes {
		w.batches.Bytes = nil // it has held a huge batch
	}
	for _, t := range tasks {
		if t.chunk == nil {
			continue
		}
		batches, records, err := w.batches.Add(ctx, t.chunk, t.Stored.End, w.roundBytes)
		switch {
		case err != nil:
			t.drop(partition.SourceFailed{Err: err})
		case len(batches) > w.requestLimit-RequestOverhead:
			t.drop(partition.TooLarge{Bytes: len(batches), Limit: w.requestLimit})
		case len(batches) > 0:
			actions := t.Handle(partition.Packed{Gap: t.chunk.Compacted})
			entries = append(entries, actions.Store...)
			imports = append(imports, cluster.Import{Ref: t.Target, Source: t.Mirror, End: t.Stored.End, Batches: batches})
			deliveries = append(deliveries, delivery{t, records, len(batches)})
		case t.chunk.Empty():
			t.drop(partition.Stalled{})
		}
	}
	if err := w.prepareWrite(ctx, len(w.batches.Bytes), entries); err != nil {
		return err
	}
	for i, got := range w.target.Import(ctx, imports) {
		w.imported(deliveries[i], got)
	}
	return ctx.Err()
}

func (w *importer) imported(d delivery, got cluster.Imported) {
	if got.Err == nil {
		w.count(d.records, d.bytes)
	}
	actions := d.Handle(partition.Imported{Err: got.Err})
	if actions.Do != partition.Advance {
		d.chunk = nil
		return
	}
	w.progress.Remaining.Add(d.Stored.End - got.End)
	d.Stored.Reach(got.Start, got.End)
	d.settle()
}
