package message

// arena hands out memory in slices of larger pieces, so that many small slices
// cost few allocations.
type arena struct {
	piece []byte // the latest piece
	at    int    // where its free part begins
	used  int    // the bytes that have been handed out since the last reset
	want  int    // the size of the next piece, as reset has chosen it; 0 once that piece exists
}

const (
	firstPiece   = 1 << 10
	largestPiece = 256 << 10
	// keptPiece is the largest piece that reset keeps.
	keptPiece = 16 << 20
)

// take returns an empty slice of capacity n.
func (a *arena) take(n int) []byte {
	a.used += n
	if n > len(a.piece)-a.at {
		// A large slice gets its own allocation, unless reset has planned a piece that holds it.
		if n > max(largestPiece/4, a.want) {
			return make([]byte, 0, n)
		}
		a.piece = make([]byte, max(min(2*len(a.piece), largestPiece), firstPiece, n, a.want))
		a.at, a.want = 0, 0
	}
	a.at += n
	return a.piece[a.at-n : a.at-n : a.at]
}

// rewind makes the latest piece available again. The slices that were taken from it must no longer be used.
func (a *arena) rewind() { a.at, a.used = 0, 0 }

// reset is like rewind, but also adapts the memory to the use that has just ended. If that needed several
// pieces, or much less than the latest one, the next use gets a single piece of a fitting size. So a series of
// similar batches allocates nothing, and small batches do not keep a large piece alive.
func (a *arena) reset() {
	size := max(a.used+a.used/4, firstPiece)
	tooSmall := a.used > len(a.piece)
	tooLarge := len(a.piece) > 2*size
	if tooSmall || tooLarge {
		a.piece, a.want = nil, min(size, keptPiece)
	}
	a.at, a.used = 0, 0
}
