package pebblefile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// ErrDamaged means that opening the database would drop committed changes.
var ErrDamaged = errors.New("damaged")

const syncNote = "synced"

// SyncNote returns data for pebble.Batch.LogData. It records that the batch with
// this sequence number has reached the disk, so that Inspect knows that a power
// failure cannot have torn the log before it.
func SyncNote(sequence uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(syncNote), sequence)
}

// Findings are irregularities that may or may not be damage. The caller decides, because that
// depends on how the last process ended.
type Findings struct {
	// NoLog means that there is no write-ahead log at all.
	NoLog bool
	// Gap is nil unless the last write-ahead log has one.
	Gap *Gap
}

// Gap is a range of invalid bytes in a write-ahead log, followed by valid ones.
// A power failure can leave one in the part that was not synced. Without a
// power failure, it is damage.
type Gap struct {
	File   string
	Offset int
	// Closed means that the end-of-file marker follows.
	Closed bool
	later  [][]byte // the intact records after the gap
}

// Err reports the gap as damage.
func (g *Gap) Err() error {
	return fmt.Errorf("%s is %w at byte %d, and %d intact commits follow", g.File, ErrDamaged, g.Offset, len(g.later))
}

// Value returns the last value that a commit after the gap sets for a key, or
// nil.
func (g *Gap) Value(key []byte) (last []byte) {
	for _, record := range g.later {
		eachOperation(record, func(op operation) {
			if op.kind == pebble.InternalKeyKindSet && bytes.Equal(op.key, key) {
				last = op.value
			}
		})
	}
	return last
}

// Inspect checks the manifest and the write-ahead logs of a database that is
// not open. A torn final write, as a crash leaves it, is not an error.
func Inspect(fs vfs.FS, path string) (Findings, error) {
	d, err := list(fs, path)
	if err != nil || d.manifest == "" {
		return Findings{}, err
	}
	// Each record of a manifest is synced before the next is written.
	manifest, gap, err := d.inspect(numbered{name: d.manifest})
	if err != nil {
		return Findings{}, err
	}
	if gap != nil {
		return Findings{}, gap.Err()
	}
	v := readVersion(manifest.records)
	findings := Findings{NoLog: len(d.withSuffix(".log", 0)) == 0} // 0: the lowest file number
	nextSequence := v.lastSequence + 1
	for _, file := range d.withSuffix(".log", v.firstLog) {
		if findings.Gap != nil { // a log is synced before the next one begins
			return Findings{}, findings.Gap.Err()
		}
		var log logContent
		if log, findings.Gap, err = d.inspect(file); err != nil {
			return Findings{}, err
		}
		for _, record := range log.records[:log.recordsBeforeInvalid] {
			h, _ := batchrepr.ReadHeader(record)
			if uint64(h.SeqNum) > nextSequence {
				return Findings{}, fmt.Errorf("the database is %w: commits that precede %s are missing", ErrDamaged, file.name)
			}
			nextSequence = max(nextSequence, uint64(h.SeqNum)+uint64(h.Count))
		}
		if findings.Gap != nil && lastSynced(findings.Gap.later) >= nextSequence {
			return Findings{}, findings.Gap.Err()
		}
	}
	return findings, nil
}

// inspect reads one log, and returns an error if it has a flipped bit.
func (d directory) inspect(file numbered) (logContent, *Gap, error) {
	data, err := d.read(file.name)
	if err != nil {
		return logContent{}, nil, err
	}
	l := logFile{data, uint32(file.number)}
	c := l.read()
	if c.invalidAt < 0 { // the log has no invalid chunk
		return c, nil, nil
	}
	// A bit in a sector of zeros does not count, because that sector was probably never written.
	if bit := l.flippedBit(c.invalidAt); bit >= 0 && !l.unwritten(c.invalidAt, bit) {
		return c, nil, fmt.Errorf("%s is %w: a bit of byte %d is flipped", file.name, ErrDamaged, bit/8)
	}
	if !c.resumes() { // nothing valid follows: a torn final write
		return c, nil, nil
	}
	return c, &Gap{File: file.name, Offset: c.invalidAt, Closed: c.closed, later: c.records[c.recordsBeforeInvalid:]}, nil
}

// lastSynced returns the highest sequence number in a SyncNote, or 0.
func lastSynced(records [][]byte) (sequence uint64) {
	for _, record := range records {
		eachOperation(record, func(op operation) {
			note, ok := bytes.CutPrefix(op.key, []byte(syncNote))
			if op.kind == pebble.InternalKeyKindLogData && ok && len(note) == 8 {
				sequence = max(sequence, binary.BigEndian.Uint64(note))
			}
		})
	}
	return sequence
}

// operation is one change of a key. For a range deletion, value is the end key.
type operation struct {
	kind       pebble.InternalKeyKind
	sequence   uint64
	key, value []byte
}

// eachOperation calls fn for the operations of a record in a write-ahead log.
func eachOperation(record []byte, fn func(operation)) {
	h, ok := batchrepr.ReadHeader(record)
	if !ok {
		return
	}
	sequence := uint64(h.SeqNum)
	for r := batchrepr.Read(record); ; {
		kind, key, value, ok, err := r.Next()
		if !ok || err != nil {
			return
		}
		fn(operation{kind, sequence, key, value})
		if kind != pebble.InternalKeyKindLogData {
			sequence++
		}
	}
}
