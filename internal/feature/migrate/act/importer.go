package act

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// delivery is an import in flight.
type delivery struct {
	job     *job
	records int64
}

// importRound is round for mirrors. It imports as much of each chunk as a request holds.
func (w *worker) importRound(ctx context.Context, jobs []*job) error {
	var (
		imports    []cluster.Import
		deliveries []delivery
		entries    []state.Entry
	)
	if w.batches.Bytes = w.batches.Bytes[:0]; cap(w.batches.Bytes) > 2*maxRoundBytes {
		w.batches.Bytes = nil // it has held a huge batch
	}
	for _, j := range jobs {
		if j.chunk == nil {
			continue
		}
		switch batches, records, err := w.batches.Add(ctx, j.chunk, j.state.End, w.batcher.roundBytes); {
		case err != nil:
			j.chunk = nil
			j.tolerate(w.source, err)
		case len(batches) > w.batcher.requestLimit-RequestOverhead:
			j.stop(fmt.Errorf("the batch at offset %d takes %d bytes, but the target's max_frame_size is %d", j.state.End, len(batches), w.batcher.requestLimit))
		case len(batches) > 0:
			imports = append(imports, cluster.Import{Ref: j.target, Source: j.mirror, End: j.state.End, Batches: batches})
			deliveries = append(deliveries, delivery{j, records})
			entries = append(entries, j.passing(j.chunk.Compacted)...)
		case j.chunk.Empty():
			j.chunk = nil
			j.tolerate(w.source, j.stalled())
		}
	}
	if err := w.throttle(ctx, len(w.batches.Bytes)); err != nil {
		return err
	}
	if err := w.log.Append(ctx, entries...); err != nil {
		return err
	}
	for i, got := range w.target.Import(ctx, imports) {
		w.imported(deliveries[i], len(imports[i].Batches), got)
	}
	return ctx.Err()
}

// imported moves a job to where the target says that its mirror ends.
func (w *worker) imported(d delivery, bytes int, got cluster.Imported) {
	j := d.job
	switch j.full = errors.Is(got.Err, kerr.KafkaStorageError); {
	case got.Err == nil:
		w.progress.Records.Add(d.records)
		w.progress.Bytes.Add(int64(bytes))
	case errors.Is(got.Err, kerr.OffsetOutOfRange): // an import whose response was lost, or another run's, came first
		j.confirmed = false
	case cluster.Temporary(got.Err):
		j.chunk = nil
		j.tolerate(w.target, got.Err)
		return
	default:
		j.stop(fmt.Errorf("the target refuses the records from offset %d on: %w", j.state.End, cluster.Needing(got.Err, "ALTER on the cluster or WRITE on the topic")))
		return
	}
	w.progress.Remaining.Add(j.state.End - got.End)
	j.outage = cluster.Outage{}
	if j.state.Reach(got.Start, got.End); j.chunk.Empty() || j.chunk.Next != got.End {
		j.chunk = nil
	}
}

// skipTo makes a mirror pass the offsets that the source has deleted, and returns the entry that counts them.
func (j *job) skipTo(start int64) []state.Entry {
	p := j.state
	j.chunk = &cluster.Chunk{Next: start}
	if start == p.SourceStart { // the target has refused the gap before
		return nil
	}
	skipped := max(0, start-max(p.End, p.SourceStart))
	j.skipped += skipped
	return []state.Entry{&state.Trimmed{Partition: j.source.Partition, Start: start, Deleted: p.Deleted + skipped}}
}
