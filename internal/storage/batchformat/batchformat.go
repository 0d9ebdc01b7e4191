// Package batchformat has the facts about record batches that package record shares with the gateway, but does not export.
package batchformat

// These are the positions in a batch that a reader needs to find its end and to check it. The length and the CRC each
// cover all that follows them.
const (
	AtLength, AfterLength = 8, 12
	AtMagic               = 16
	AtCRC, AfterCRC       = 17, 21
)

// EncoderBytes is about what an encoder of any codec holds.
const EncoderBytes = 2 << 20
