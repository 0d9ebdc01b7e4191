package record

import (
	"bytes"
	"fmt"
	"io"
	"math/bits"

	"github.com/klauspost/compress/zstd"
)

// A decoder allocates the window that a frame declares. A streaming encoder, such as the Java client's, does not know
// its input in advance, and at level 22 declares 128 MiB for a batch of any size. Three such batches would fill the
// memory budget. But a frame cannot refer to data before its own start. So if a frame's blocks add up to less than
// its declared window, this file decodes it with a window that just holds those blocks.

// The layout of a frame (RFC 8878).
const (
	zstdWindowAt     = 5 // the position of the Window_Descriptor
	zstdWindowBias   = 10
	zstdBlockHeader  = 3
	zstdLargestBlock = 128 << 10 // when decompressed
	zstdRLEBlock     = 1
	zstdChecksum     = 4
)

// zstdWindow returns the window size that the first frame needs, as an exponent of two. If that is less than the
// frame declares, narrowed is set, and the decoder must read the data through withZstdWindow.
func zstdWindow(data []byte) (power int, narrowed bool, err error) {
	var h zstd.Header
	if err := h.Decode(data); err != nil {
		return 0, false, err
	}
	window := h.WindowSize
	if h.SingleSegment {
		window = max(window, h.FrameContentSize)
	}
	power = windowPower(window)
	if power > largestWindow {
		return 0, false, fmt.Errorf("zstd window of %d bytes is too large", window)
	}
	if power <= pooledWindow || h.SingleSegment {
		return power, false, nil
	}
	blocks, ok := countZstdBlocks(data[h.HeaderSize:], h.HasCheckSum)
	if needed := windowPower(blocks * zstdLargestBlock); ok && needed < power {
		return needed, true, nil
	}
	return power, false, nil
}

func windowPower(size uint64) int { return max(smallestWindow, bits.Len64(max(size, 1)-1)) }

// countZstdBlocks counts the blocks in data, which starts after a frame's header. ok is false if the frame is
// truncated, or if more bytes follow it.
func countZstdBlocks(data []byte, hasChecksum bool) (blocks uint64, ok bool) {
	end := len(data)
	if hasChecksum {
		end -= zstdChecksum
	}
	for at := 0; at+zstdBlockHeader <= end; {
		header := int(data[at]) | int(data[at+1])<<8 | int(data[at+2])<<16
		last, kind, size := header&1 != 0, header>>1&3, header>>3
		if kind == zstdRLEBlock {
			size = 1
		}
		at += zstdBlockHeader + size
		blocks++
		if last {
			return blocks, at == end
		}
	}
	return 0, false
}

// withZstdWindow returns a frame as if it declared a window of the given power of two.
func withZstdWindow(frame []byte, power int) io.Reader {
	start := bytes.Clone(frame[:zstdWindowAt+1])
	start[zstdWindowAt] = byte(power-zstdWindowBias) << 3 // #nosec G115 -- at most largestWindow
	return io.MultiReader(bytes.NewReader(start), bytes.NewReader(frame[len(start):]))
}
