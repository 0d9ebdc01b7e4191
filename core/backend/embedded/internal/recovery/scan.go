package recovery

import (
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/record"
)

// This file is the part of recovery (recover.go) that reads a segment file beyond its last
// checkpoint, the size that the metadata store has recorded. It also decides what to do about
// invalid bytes.

// scan checks the batches from g.Size, the known size of the segment, to length, the size of its
// file, and adds them to the segment. nextBase is the base offset of the next segment, or
// math.MaxInt64.
//
// Invalid bytes end the segment if nothing intact follows, or if they are pages that a power
// failure has lost. Otherwise they stay part of the segment: reading their offsets fails, and all
// other offsets are served.
func (r *recovery) scan(g *segment.Segment, length, nextBase int64) (err error) {
	file, err := r.Dir.FS.Open(g.Name)
	if err != nil {
		return err
	}
	defer file.Close()
	in := segment.NewScanner(file, g.File, length, schema.IndexEntry{Offset: g.Next, Pos: g.Size}, nextBase)
	defer in.Release()
	out := &writeBack{files: r.Files, file: g.File}
	defer func() { err = errors.Join(err, out.flush()) }()
	for {
		b, bad, err := in.Next()
		if err != nil {
			return err
		}
		// bad describes the invalid bytes before b, if any. b has no Bytes at the end of the file.
		if bad != nil && g.InMetadata {
			// The metadata says that the segment was sealed at this size, so ignore invalid bytes
			// that follow directly. Valid batches there are still accepted, because the file may have been
			// replaced by a longer copy from a backup. The first of them clears InMetadata, so later
			// invalid bytes are judged as in any other segment.
			return nil
		}
		if bad != nil {
			if b.Bytes != nil && r.Dir.SharedLogDamaged {
				// Verify or Repair has replayed a damaged shared log. These invalid bytes are the hole where a
				// damaged entry belongs, and the batch b after them was acknowledged. Count them as synced, so that
				// they are treated as damage and b is kept. As lost pages, they would end the segment before b.
				r.offsets.SyncedBelow = max(r.offsets.SyncedBelow, bad.Next)
			}
			pagesLost, err := r.looksLikeLostPages(in, g, bad)
			if err != nil {
				return err
			}
			if pagesLost || b.Bytes == nil {
				return r.truncateAtDamage(g, length, bad, pagesLost, b.Bytes != nil)
			}
			_ = r.p.Reader().ReadError(*g, bad.From, bad.Cause) // called only to log the damage
			g.Size = bad.To
			if b, err = in.Batch(bad.To); err != nil { // looksLikeLostPages has reused the buffer
				return err
			}
		}
		if b.Bytes == nil {
			// The scan is complete. If the file has more bytes, a failed write left them, and
			// appends continued in a new segment. So this one is sealed.
			g.Sealed = g.Sealed || g.Size < length
			return nil
		}
		// A batch that may exist only in the page cache is written again (writeback.go). The output of
		// compaction, whose generation is above 0, was synced before it was installed.
		mayBeUnsynced := b.BaseOffset >= r.offsets.SyncedBelow && g.Generation == 0
		if r.writesBack && mayBeUnsynced {
			if err := out.add(b.Bytes, g.Size); err != nil {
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
func (r *recovery) looksLikeLostPages(in *segment.Scanner, g *segment.Segment, bad *segment.Damage) (bool, error) {
	if r.cacheTrusted || bad.First < r.offsets.SyncedBelow || g.Generation > 0 {
		return false, nil
	}
	return in.HasZeroSector(bad)
}

// add applies a scanned batch, which the metadata may not include yet, to the
// segment and to the producer and transaction state.
func (r *recovery) add(g *segment.Segment, b *record.Batch) error {
	g.AddBatch(b)
	g.InMetadata = false
	r.changed = true
	if b.ProducerID < 0 {
		return nil
	}
	if b.Transactional() {
		r.ensureTxnCheckpoint(b)
	}
	if err := r.producers.Load(b.ProducerID); err != nil {
		return err
	}
	r.producers.Add(b, r.Now().UnixMilli())
	return nil
}

// truncateAtDamage ends a segment before invalid bytes. They stay in the file, and later
// appends go to a new segment. lost means that a power failure explains the invalid bytes.
// intactFollows means that the file has intact batches after them.
func (r *recovery) truncateAtDamage(g *segment.Segment, length int64, bad *segment.Damage, lost, intactFollows bool) error {
	r.changed = true
	// The metadata records the size of a sealed segment, so later recoveries do
	// not read the remaining bytes as records.
	g.Sealed = true
	fields := []zap.Field{
		zap.String("file", g.Name), zap.Int64("offset", bad.First), zap.Int64("byte", g.Size), zap.Int64("bytes", length-g.Size), storeerr.Field(bad.Cause),
	}
	// segment.ErrTorn means that the file ends in the middle of a batch. That is normal after a crash.
	if !intactFollows && (lost || errors.Is(bad.Cause, segment.ErrTorn)) {
		r.logger().Warn("ignoring an incomplete record batch at the end of a segment, left by an interrupted write", fields...)
		return nil
	}
	// Anything else is data loss. Report it, and keep a copy of the file for the operator.
	action := "end the segment before these bytes"
	if intactFollows {
		action += fmt.Sprintf(", without the intact records from offset %d on", bad.Next)
	}
	r.Dir.ReportSegment(r.p.ID(), g.Name, bad.String(), action+"; keep the original in "+volume.QuarantineDir)
	if r.Meta.Failure() == nil { // a failed store changes nothing on disk; the next recovery repeats this
		kept, err := r.Dir.KeepInQuarantine(g.Name)
		fields = append(fields, zap.String("copy", kept), zap.NamedError("copy_error", err))
		// If the copy failed, the shorter size must not be stored: retention could then delete the
		// only file that has the intact batches.
		if intactFollows && err != nil {
			if !volume.IsNoSpace(err) {
				return err
			}
			r.Meta.Fail(err) // the store serves reads, and reopens when there is space
		}
	}
	if intactFollows {
		r.logger().Error("a segment has lost pages that were not known to be synced: the intact batches behind them are not served",
			append(fields, zap.Int64("intact_offset", bad.Next), zap.Int64("intact_byte", bad.To))...)
	} else {
		r.logger().Error("the end of a segment file is damaged: serving the records before it", fields...)
	}
	return nil
}
