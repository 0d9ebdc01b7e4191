package scram

import (
	"crypto/fips140"
	"encoding"
	"hash"
)

// yieldEvery is after how many sums a check of a password yields. An iteration of PBKDF2 has two;
// so many take a tenth of a millisecond or two.
const yieldEvery = 512

// savedHash is a hash whose state HMAC can save, which halves its work.
type savedHash interface {
	hash.Hash
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}

// countedHash tells of each of its sums.
type countedHash struct {
	savedHash
	count func()
}

func (h countedHash) Sum(b []byte) []byte {
	h.count()
	return h.savedHash.Sum(b)
}

// yielding makes hashes like those of newHash, one of the standard library, that call yield now and then: crypto/pbkdf2
// computes for milliseconds, and can be interrupted in no other way. They are for one goroutine.
func yielding(newHash func() hash.Hash, yield func()) func() hash.Hash {
	if fips140.Enabled() { // it approves of its own types alone
		return newHash
	}
	sums := 0
	count := func() {
		if sums++; sums%yieldEvery == 0 {
			yield()
		}
	}
	return func() hash.Hash { return countedHash{newHash().(savedHash), count} }
}
