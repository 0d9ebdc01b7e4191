package scram

import (
	"crypto/fips140"
	"encoding"
	"hash"
)

// Checking a password with PBKDF2 keeps a CPU busy for milliseconds. This file makes the
// computation call a yield function at short intervals, so that it can pause for other work.

// yieldEvery is the number of hash sums between two yields of a password check.
// A PBKDF2 iteration computes two sums, and 512 sums take 0.1 to 0.2 ms.
const yieldEvery = 512

// savedHash is a hash whose state can be saved and restored. crypto/hmac uses that to halve its
// work, so the wrapper countedHash must keep these methods.
type savedHash interface {
	hash.Hash
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}

// countedHash calls count for each sum.
type countedHash struct {
	savedHash
	count func()
}

func (h countedHash) Sum(b []byte) []byte {
	h.count()
	return h.savedHash.Sum(b)
}

// yielding wraps newHash, a standard library constructor, so that its hashes
// call yield periodically. crypto/pbkdf2 runs for milliseconds and has no other
// hook for pausing. The hashes must be used by one goroutine.
func yielding(newHash func() hash.Hash, yield func()) func() hash.Hash {
	if fips140.Enabled() { // FIPS mode accepts only its own hash types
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
