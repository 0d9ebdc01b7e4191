package embedded

import (
	"errors"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/record"
)

// scan checks the batches that a file has beyond g.size and adds them to the
// segment. following is the base offset of the next segment, or math.MaxInt64.
//
// Invalid bytes end the segment if nothing intact follows, or if they are pages
// that a power failure has lost. Otherwise they are damage and stay part of the
// segment: reading their offsets fails, and all others are served.
func (r *recovery) scan(g *segment, length, following int64) error {
	file, err := r.store.fs.Open(g.name)
	if err != nil {
		return err
	}
	defer file.Close()
	in := newScanner(file, g, length, entry{offset: g.next, pos: g.size}, following)
	defer in.done()
	for {
		b, bad, err := in.next()
		if err != nil {
			return err
		}
		if bad != nil && g.stored {
			return nil // it was sealed here, and no longer file has been restored
		}
		if bad != nil {
			lost, err := r.lostPages(in, bad)
			if err != nil {
				return err
			}
			if lost || b.Bytes == nil {
				r.cut(g, length, bad, lost)
				return nil
			}
			_ = r.p.readError(g, bad.from, bad.cause) // logs it
			g.size = bad.to
			if b, err = in.batch(bad.to); err != nil { // lostPages has reused the buffer
				return err
			}
		}
		if b.Bytes == nil {
			// If bytes are left, a write failed and the next segment took its place.
			g.sealed = g.sealed || g.size < length
			return nil
		}
		if err := r.add(g, &b); err != nil {
			return err
		}
	}
}

// lostPages reports whether a power failure explains invalid bytes.
func (r *recovery) lostPages(in *scanner, bad *damage) (bool, error) {
	if r.sameBoot {
		return false, nil
	}
	return in.hasZeroSector(bad)
}

// add takes a batch that the metadata may not know.
func (r *recovery) add(g *segment, b *record.Batch) error {
	g.addBatch(b)
	g.stored, r.read = false, true
	if b.ProducerID < 0 {
		return nil
	}
	if err := r.p.loadProducers(); err != nil {
		return err
	}
	r.p.producers.Add(b, r.store.ms(), r.store.opts.ProducerExpiration.Milliseconds())
	return nil
}

// cut ends a segment before bytes that are no records. They stay in the file:
// what is written next goes into another.
func (r *recovery) cut(g *segment, length int64, bad *damage, lost bool) {
	r.read = true
	// The metadata has the size of a sealed segment, so no later start takes the
	// bytes behind it for records.
	g.sealed = true
	fields := []zap.Field{
		zap.String("topic", r.p.topic.name), zap.Int32("partition", r.p.index), zap.String("file", g.name),
		zap.Int64("byte", g.size), zap.Int64("bytes", length-g.size), cause(bad.cause),
	}
	if lost || errors.Is(bad.cause, errTorn) {
		r.store.log.Warn("ignoring an incomplete record batch at the end of a segment, left by an interrupted write", fields...)
		return
	}
	r.store.report(r.p.problem(g.name, bad.String(), "end the segment before these bytes; keep the original in "+quarantineDir))
	if r.store.meta.failure() == nil { // else nothing is written, and the next start is here again
		kept, err := r.store.quarantine.keep(g.name)
		fields = append(fields, zap.String("copy", kept), zap.NamedError("copy_error", err))
	}
	r.store.log.Error("the end of a segment file is damaged: serving the records before it", fields...)
}
