package wal

import (
	"fmt"
	"hash/crc32"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/util/iolock"
)

// file is one file of the log.
type file struct {
	fileID
	fs   *volume.FS
	path string
	// size is the number of bytes that the file counts towards Options.MaxBytes. synced is how many of them have been
	// synced, and so must be valid when the file is read.
	size, synced int64
	// prepared is where the zeros end that follow its groups (prepare.go).
	prepared int64
	// witnessed is the length in the name of its witness.
	witnessed int64
	// from has the position of the first entry of each segment.
	from map[Segment]int64
	// load returns the contents. It reads them once, until forget is called.
	load func() (contents, error)

	// All readers share one descriptor, which is open while there are any.
	opening iolock.Mutex
	readers int
	in      volume.File
}

func (l *Log) newFile(id fileID) *file {
	f := &file{fileID: id, fs: l.fs, path: l.fs.PathJoin(l.dir, id.name()), from: map[Segment]int64{}}
	f.forget()
	return f
}

// forget frees the memory of the contents.
func (f *file) forget() { f.load = sync.OnceValues(f.scan) }

func (f *file) scan() (contents, error) {
	if err := f.open(); err != nil {
		return contents{}, err
	}
	defer f.close()
	info, err := f.in.Stat()
	if err != nil {
		return contents{}, err
	}
	c, err := parse(f.in, info.Size(), f.salt)
	if err == nil && c.intact < f.synced {
		return contents{}, f.errDamaged()
	}
	return c, err
}

func (f *file) errDamaged() error { return fmt.Errorf("%s has been damaged", f.path) }

// open makes in valid until close.
func (f *file) open() (err error) {
	f.opening.Lock()
	defer f.opening.Unlock()
	if f.readers == 0 {
		f.in, err = f.fs.Open(f.path)
	}
	if err == nil {
		f.readers++
	}
	return err
}

func (f *file) close() {
	f.opening.Lock()
	defer f.opening.Unlock()
	f.readers--
	if f.readers == 0 {
		_ = f.in.Close() // nothing was written through it
	}
}

// each reads a segment's entries in turn. Their data is valid only during the call of use.
func (f *file) each(segment Segment, use func(Entry) error) error {
	c, err := f.load()
	if err != nil {
		return err
	}
	if err := f.open(); err != nil {
		return err
	}
	defer f.close()
	var data []byte
	for _, at := range c.entries[segment] {
		data = slices.Grow(data[:0], int(at.size))[:at.size]
		if err := readAt(f.in, data, at.offset); err != nil {
			return err
		}
		if crc32.Checksum(data, castagnoli) != at.crc {
			return f.errDamaged()
		}
		if err := use(Entry{segment, at.position, data}); err != nil {
			return err
		}
	}
	return nil
}

func writeAndSync(out volume.File, data []byte) error {
	if _, err := out.Write(data); err != nil {
		return err
	}
	return out.SyncData()
}
