package archive

import (
	"archive/tar"
	"bufio"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/iggykafka/gateway/internal/storage/format"
)

// Writer writes an archive: first its keys, and then its segments. It cannot be used after an error.
type Writer struct {
	out    *bufio.Writer
	tar    *tar.Writer
	sum    *xxh3.Hasher
	moment time.Time
	buffer []byte // for copying segments
	chunk  []byte // the keys that have not been written yet
	chunks int
}

// NewWriter begins an archive. It sets the manifest's version.
func NewWriter(to io.Writer, m Manifest) (*Writer, error) {
	w := &Writer{out: bufio.NewWriterSize(to, bufferSize/4), sum: xxh3.New(), moment: m.Moment, buffer: make([]byte, bufferSize)}
	w.tar = tar.NewWriter(io.MultiWriter(w.sum, w.out))
	m.Version = format.Backup.Latest
	text, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	return w, w.writeMember(ManifestName, text)
}

// AddKey adds a key of the metadata.
func (w *Writer) AddKey(key, value []byte) error {
	for _, field := range [][]byte{key, value} {
		w.chunk = binary.AppendUvarint(w.chunk, uint64(len(field)))
		w.chunk = append(w.chunk, field...)
	}
	if len(w.chunk) < chunkSize {
		return nil
	}
	return w.flushKeys()
}

// AddSegment adds a segment with the first s.Size bytes of content.
func (w *Writer) AddSegment(s Segment, content io.Reader) error {
	if err := w.flushKeys(); err != nil {
		return err
	}
	if err := w.writeHeader(s.Name, s.Size, s.Written); err != nil {
		return err
	}
	copied, err := io.CopyBuffer(w.tar, io.LimitReader(content, s.Size), w.buffer)
	if err == nil && copied < s.Size {
		return fmt.Errorf("%s has %d bytes instead of %d", s.Name, copied, s.Size)
	}
	return err
}

// Finish marks the archive as complete.
func (w *Writer) Finish() error {
	if err := w.flushKeys(); err != nil {
		return err
	}
	if err := w.writeHeader(endName, checksumSize, w.moment); err != nil {
		return err
	}
	if _, err := w.tar.Write(formatChecksum(w.sum.Sum64())); err != nil {
		return err
	}
	if err := w.tar.Close(); err != nil {
		return err
	}
	return w.out.Flush()
}

func (w *Writer) flushKeys() error {
	if len(w.chunk) == 0 {
		return nil
	}
	w.chunks++
	err := w.writeMember(fmt.Sprint("keys/", w.chunks), w.chunk)
	w.chunk = w.chunk[:0]
	return err
}

func (w *Writer) writeMember(name string, content []byte) error {
	if err := w.writeHeader(name, int64(len(content)), w.moment); err != nil {
		return err
	}
	_, err := w.tar.Write(content)
	return err
}

func (w *Writer) writeHeader(name string, size int64, modified time.Time) error {
	return w.tar.WriteHeader(&tar.Header{Name: name, Size: size, ModTime: modified, Mode: 0o600, Format: tar.FormatGNU})
}
