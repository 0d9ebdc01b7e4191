package archive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"unicode"
	"unicode/utf8"

	"github.com/zeebo/xxh3"

	"github.com/iggykafka/gateway/internal/storage/format"
)

// These errors say what is wrong with an archive.
var (
	ErrForeign   = errors.New("this is not an archive of kafka-gateway storage backup: decompress it first, or if tar has made it, unpack it with tar")
	ErrTruncated = errors.New("the archive is incomplete: its backup has failed, or its transfer was cut off")
	ErrCorrupt   = errors.New("the archive is corrupt")
)

// ErrUnpacked is the error for a store's directory that has the file ManifestName. Its text continues a sentence, so
// the caller puts the directory's name in front.
var ErrUnpacked = errors.New("is a backup that was unpacked with tar, and not a store: run kafka-gateway storage restore on the archive itself, into a new directory")

// These limit the text that may precede and follow an archive.
const (
	maxLeadingText  = 4 << 10
	maxTrailingText = 1 << 20
)

// These limit the members that are read into memory. Memory is allocated as bytes arrive, so a header that merely
// claims a large size costs nothing.
const (
	maxManifest = 64 << 10
	maxChunk    = 512 << 20
)

var (
	keysName    = regexp.MustCompile(`^keys/[0-9]+$`)
	segmentName = regexp.MustCompile(`^topics/[0-9a-f-]{36}/[0-9]+-[0-9]{20}(\.[0-9]+)?\.log$`)
)

// IsSegment reports whether a path in a store's directory, with slashes, is that of a segment.
func IsSegment(name string) bool { return segmentName.MatchString(name) }

// Sink receives an archive's content, which is unchecked until Reader.CopyTo has succeeded. The arguments
// are valid only during a call.
type Sink interface {
	AddKey(key, value []byte) error
	AddSegment(s Segment, content io.Reader) error
}

// Discard is the Sink for only checking an archive.
type Discard struct{}

// AddKey implements Sink.
func (Discard) AddKey(_, _ []byte) error { return nil }

// AddSegment implements Sink.
func (Discard) AddSegment(Segment, io.Reader) error { return nil }

// Reader reads and checks an archive.
type Reader struct {
	Manifest Manifest

	in  *bufio.Reader
	tar *tar.Reader
	sum *xxh3.Hasher
}

// NewReader reads an archive's manifest.
func NewReader(from io.Reader) (*Reader, error) {
	r := &Reader{in: bufio.NewReaderSize(from, bufferSize), sum: xxh3.New()}
	r.tar = tar.NewReader(io.TeeReader(r.in, r.sum))
	if err := r.readManifest(); err != nil {
		return nil, explain(err)
	}
	return r, nil
}

func (r *Reader) readManifest() error {
	// A tar file begins with the name of its first member.
	start, err := r.in.Peek(len(ManifestName))
	if !bytes.HasPrefix([]byte(ManifestName), start) {
		err = r.skipLeading()
	}
	if err != nil {
		return err
	}
	if _, err := r.next(); err != nil {
		return err
	}
	text, err := io.ReadAll(io.LimitReader(r.tar, maxManifest))
	if err != nil {
		return err
	}
	invalid := json.Unmarshal(text, &r.Manifest) // a newer version may have changed the other fields
	if err := format.Backup.CheckVersion(r.Manifest.Version); err != nil {
		return fmt.Errorf("the archive was %w", err)
	}
	if invalid != nil || r.Manifest.Version < 1 {
		return fmt.Errorf("%w: its manifest is invalid", ErrCorrupt)
	}
	return nil
}

// skipLeading skips lines of text before the archive. They get there if standard error was redirected into the same
// file: nohup, for example, writes a line before the backup even starts.
func (r *Reader) skipLeading() error {
	start, _ := r.in.Peek(maxLeadingText) // the input may be shorter
	text, _, found := bytes.Cut(start, []byte("\n"+ManifestName+"\x00"))
	if !found || !isText(text) {
		return ErrForeign
	}
	skipped, err := r.in.Discard(len(text) + 1)
	r.Manifest.Ignored = int64(skipped)
	return err
}

// CopyTo reads the rest of the archive. It succeeds only if the archive is complete and intact.
func (r *Reader) CopyTo(sink Sink) error {
	for {
		member, err := r.next()
		switch {
		case err != nil:
		case member.Name == endName:
			return r.checkEnd()
		case keysName.MatchString(member.Name) && member.Size <= maxChunk:
			err = r.copyKeys(sink)
		case IsSegment(member.Name):
			err = sink.AddSegment(Segment{Name: member.Name, Size: member.Size, Written: member.ModTime}, r.tar)
		default:
			err = unexpected(member)
		}
		if err != nil {
			return explain(err)
		}
	}
}

// next returns the next member, which must be a plain file. PAX records could make it sparse, and so
// much larger than the archive.
func (r *Reader) next() (*tar.Header, error) {
	member, err := r.tar.Next()
	if err == nil && (member.Typeflag != tar.TypeReg || len(member.PAXRecords) > 0) {
		return nil, unexpected(member)
	}
	return member, err
}

func (r *Reader) copyKeys(sink Sink) error {
	chunk, err := io.ReadAll(r.tar)
	if err != nil {
		return err
	}
	for len(chunk) > 0 {
		key, rest, _ := cutField(chunk)
		value, rest, ok := cutField(rest)
		if !ok || len(key) == 0 {
			return fmt.Errorf("%w: its metadata is invalid", ErrCorrupt)
		}
		if err := sink.AddKey(key, value); err != nil {
			return err
		}
		chunk = rest
	}
	return nil
}

// cutField splits off a field that follows its length.
func cutField(b []byte) (field, rest []byte, ok bool) {
	length, n := binary.Uvarint(b)
	if n <= 0 || length > uint64(len(b[n:])) {
		return nil, nil, false
	}
	b = b[n:]
	return b[:length], b[length:], true
}

// checkEnd compares what follows END's header: a block with the checksum, and tar's two empty blocks.
func (r *Reader) checkEnd() error {
	const size = 3 * blockSize
	want := make([]byte, size)
	copy(want, formatChecksum(r.sum.Sum64()))
	got, err := io.ReadAll(io.LimitReader(r.in, size))
	switch {
	case err != nil:
		return explain(err)
	case len(got) < size:
		return ErrTruncated
	case !bytes.Equal(got, want):
		return fmt.Errorf("%w: its checksum does not match", ErrCorrupt)
	}
	return r.skipTrailing()
}

// skipTrailing accepts text and zeros after the end, which come from a redirected standard error or from the padding of
// dd. It refuses anything else. That may be a later backup that was appended to the file, and this older one must not
// be restored in its place.
func (r *Reader) skipTrailing() error {
	var text []byte
	for len(text) <= maxTrailingText {
		c, err := r.in.ReadByte()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return explain(err)
		}
		r.Manifest.Ignored++
		if c != 0 {
			text = append(text, c)
		}
	}
	switch {
	case bytes.Contains(text, []byte(ManifestName)):
		return fmt.Errorf("%w: other data follows its end, with a second archive: write backups with >, and not with >>", ErrCorrupt)
	case len(text) > maxTrailingText, !isText(text):
		return fmt.Errorf("%w: other data follows its end", ErrCorrupt)
	}
	return nil
}

func isText(b []byte) bool { return utf8.Valid(b) && !bytes.ContainsFunc(b, isBinary) }

// isBinary reports whether a character has no place in messages, which may have a terminal's escape sequences.
func isBinary(c rune) bool { return unicode.IsControl(c) && !unicode.IsSpace(c) && c != '\x1b' }

func unexpected(member *tar.Header) error {
	return fmt.Errorf("%w: it has the unexpected member %.100q", ErrCorrupt, member.Name)
}

// explain translates the errors of package tar.
func explain(err error) error {
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return ErrTruncated
	case errors.Is(err, tar.ErrHeader), errors.Is(err, tar.ErrFieldTooLong):
		return fmt.Errorf("%w: a member's header is invalid", ErrCorrupt)
	}
	return err
}
