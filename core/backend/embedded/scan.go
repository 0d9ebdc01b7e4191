package embedded

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/record"
)

// This file is the part of recovery (recover.go) that reads a segment file beyond its last
// checkpoint, the size that the metadata store has recorded. It also decides what to do about
// invalid bytes. The type damage describes such bytes: they are at the file positions [from, to),
// and held the record offsets [first, next). A "sealed" segment gets no more appends.

// scan checks the batches from g.size, the known size of the segment, to length, the size of its
// file, and adds them to the segment. nextBase is the base offset of the next segment, or
// math.MaxInt64.
//
// Invalid bytes end the segment if nothing intact follows, or if they are pages that a power
// failure has lost. Otherwise they stay part of the segment: reading their offsets fails, and all
// other offsets are served.
func (r *recovery) scan(g *segment, length, nextBase int64) (err error) {
	file, err := r.p.fs.Open(g.name)
	if err != nil {
		return err
	}
	defer file.Close()
	in := newScanner(file, g, length, indexEntry{offset: g.next, pos: g.size}, nextBase)
	defer in.release()
	out := &writeBack{files: r.p.files, segment: g}
	defer func() { err = errors.Join(err, out.flush()) }()
	for {
		b, bad, err := in.next()
		if err != nil {
			return err
		}
		// bad describes the invalid bytes before b, if any. b has no Bytes at the end of the file.
		if bad != nil && g.inMetadata {
			// The metadata says that the segment was sealed at this size, so ignore invalid bytes
			// beyond it. Valid batches there are still accepted, because the file may have been
			// replaced by a longer copy from a backup.
			return nil
		}
		if bad != nil {
			if b.Bytes != nil && r.p.dir.sharedLogDamaged {
				// The replay has synced these bytes. They are the hole of a damaged entry, and b was acknowledged.
				r.p.syncedBelow = max(r.p.syncedBelow, bad.next)
			}
			pagesLost, err := r.looksLikeLostPages(in, g, bad)
			if err != nil {
				return err
			}
			if pagesLost || b.Bytes == nil {
				return r.truncateAtDamage(g, length, bad, pagesLost, b.Bytes != nil)
			}
			_ = r.p.readError(g, bad.from, bad.cause) // called only to log the damage
			g.size = bad.to
			if b, err = in.batch(bad.to); err != nil { // looksLikeLostPages has reused the buffer
				return err
			}
		}
		if b.Bytes == nil {
			// The scan is complete. If the file has more bytes, a failed write left them, and
			// appends continued in a new segment. So this one is sealed.
			g.sealed = g.sealed || g.size < length
			return nil
		}
		if r.writesBack && b.BaseOffset >= r.p.syncedBelow && g.generation == 0 {
			if err := out.add(b.Bytes, g.size); err != nil {
				return err
			}
		}
		if err := r.add(g, &b); err != nil {
			return err
		}
	}
}

// looksLikeLostPages reports whether invalid bytes look like unsynced writes that a power failure
// has lost, which leave zeroed sectors. That is impossible if the page cache is trusted, or if
// the records had been synced. Segments written by compaction, whose generation is above 0, are
// always synced.
func (r *recovery) looksLikeLostPages(in *scanner, g *segment, bad *damage) (bool, error) {
	if r.cacheTrusted || bad.first < r.p.syncedBelow || g.generation > 0 {
		return false, nil
	}
	return in.hasZeroSector(bad)
}

// add applies a scanned batch, which the metadata may not include yet, to the
// segment and to the producer and transaction state.
func (r *recovery) add(g *segment, b *record.Batch) error {
	g.addBatch(b)
	g.inMetadata, r.changed = false, true
	if b.ProducerID < 0 {
		return nil
	}
	if b.Transactional() {
		r.ensureTxnCheckpoint(b)
	}
	if err := r.p.loadProducers(); err != nil {
		return err
	}
	r.p.producers.Add(b, r.p.clock.ms(), r.p.producerExpiration)
	return nil
}

// truncateAtDamage ends a segment before invalid bytes. They stay in the file, and later
// appends go to a new segment. lost means that a power failure explains the invalid bytes.
// intactFollows means that the file has intact batches after them.
func (r *recovery) truncateAtDamage(g *segment, length int64, bad *damage, lost, intactFollows bool) error {
	p := r.p
	r.changed = true
	// The metadata records the size of a sealed segment, so later recoveries do
	// not read the remaining bytes as records.
	g.sealed = true
	fields := []zap.Field{
		zap.String("file", g.name), zap.Int64("offset", bad.first), zap.Int64("byte", g.size), zap.Int64("bytes", length-g.size), errorField(bad.cause),
	}
	// errTorn means that the file ends in the middle of a batch. That is normal after a crash.
	if !intactFollows && (lost || errors.Is(bad.cause, errTorn)) {
		p.logger().Warn("ignoring an incomplete record batch at the end of a segment, left by an interrupted write", fields...)
		return nil
	}
	// Anything else is data loss. Report it, and keep a copy of the file for the operator.
	action := "end the segment before these bytes"
	if intactFollows {
		action += fmt.Sprintf(", without the intact records from offset %d on", bad.next)
	}
	p.dir.report(r.p.newProblem(g.name, bad.String(), action+"; keep the original in "+quarantineDir))
	if p.meta.failure() == nil { // a failed store changes nothing on disk; the next recovery repeats this
		kept, err := p.dir.keepInQuarantine(g.name)
		fields = append(fields, zap.String("copy", kept), zap.NamedError("copy_error", err))
		// If the copy failed, the shorter size must not be stored: retention could then delete the
		// only file that has the intact batches.
		if intactFollows && err != nil {
			if !vfs.IsNoSpaceError(err) {
				return err
			}
			p.meta.fail(err) // the store serves reads, and reopens when there is space
		}
	}
	if intactFollows {
		p.logger().Error("a segment has lost pages that were not known to be synced: the intact batches behind them are not served",
			append(fields, zap.Int64("intact_offset", bad.next), zap.Int64("intact_byte", bad.to))...)
	} else {
		p.logger().Error("the end of a segment file is damaged: serving the records before it", fields...)
	}
	return nil
}
