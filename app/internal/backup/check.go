package backup

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/dustin/go-humanize/english"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage/archive"
	"github.com/iggykafka/gateway/internal/storage/batchformat"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// BatchChecker is the archive.Sink that checks the CRCs of the record batches. It never holds a whole batch, because
// a damaged length can claim the rest of a segment. The zero value is ready for use.
type BatchChecker struct {
	archive.Discard
	in      bufio.Reader
	damaged int    // the number of segments with damage
	first   string // where the first damage is
}

// Damage describes the damaged batches, or returns nil if there were none.
func (c *BatchChecker) Damage() error {
	if c.damaged == 0 {
		return nil
	}
	return fmt.Errorf("the store had damaged records in %s, first %s: keep your earlier backups, and check the store with kafka-gateway storage verify",
		english.Plural(c.damaged, "segment", ""), c.first)
}

// AddSegment implements archive.Sink.
func (c *BatchChecker) AddSegment(s archive.Segment, content io.Reader) error {
	c.in.Reset(content)
	for position := int64(0); position < s.Size; {
		size, intact, err := c.readBatch(s.Size - position)
		if err != nil {
			return err
		}
		if !intact {
			if c.damaged == 0 {
				c.first = fmt.Sprintf("at byte %d of %s", position, s.Name)
			}
			c.damaged++
			break
		}
		position += size
	}
	return nil
}

func (c *BatchChecker) readBatch(maxSize int64) (size int64, intact bool, _ error) {
	if maxSize < record.HeaderSize {
		return 0, false, nil
	}
	header, err := c.next(batchformat.AfterCRC)
	if err != nil {
		return 0, false, err
	}
	size = batchformat.AfterLength + int64(binary.BigEndian.Uint32(header[batchformat.AtLength:]))
	if size < record.HeaderSize || size > maxSize || header[batchformat.AtMagic] != 2 {
		return 0, false, nil
	}
	want := binary.BigEndian.Uint32(header[batchformat.AtCRC:])
	var sum uint32
	for left := size - batchformat.AfterCRC; left > 0; {
		piece, err := c.next(left)
		if err != nil {
			return 0, false, err
		}
		sum = crc32.Update(sum, castagnoli, piece)
		left -= int64(len(piece))
	}
	return size, sum == want, nil
}

// next reads n bytes, or as many as the buffer holds. They are valid until the next call.
func (c *BatchChecker) next(n int64) ([]byte, error) {
	b, err := c.in.Peek(int(min(n, int64(c.in.Size()))))
	_, _ = c.in.Discard(len(b)) // they are buffered
	return b, err
}
