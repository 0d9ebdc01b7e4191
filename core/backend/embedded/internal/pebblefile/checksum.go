package pebblefile

import (
	"hash/crc32"
	"math/bits"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Pebble stores a CRC-32C rotated by checksumShift, plus checksumDelta.
const (
	checksumShift = 17
	checksumDelta = 0xa282ead8
)

func checksum(b []byte) uint32 {
	return bits.RotateLeft32(crc32.Checksum(b, castagnoli), checksumShift) + checksumDelta
}

// findFlip returns the one bit of b whose change gives b the stored checksum, or -1.
// The difference between two CRCs depends only on how far that bit is from the end.
func findFlip(b []byte, stored uint32) int {
	want := bits.RotateLeft32(stored-checksumDelta, -checksumShift) ^ crc32.Checksum(b, castagnoli)
	difference := uint32(1)
	for bit := 8*len(b) - 1; bit >= 0; bit-- {
		if difference = difference>>1 ^ (difference&1)*crc32.Castagnoli; difference == want {
			return bit
		}
	}
	return -1
}

func flip(b []byte, bit int) { b[bit/8] ^= 1 << (bit % 8) }
