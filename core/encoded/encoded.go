// Package encoded computes how many bytes the fields of a response take on the wire. A handler uses it to find the
// size of a response before it builds one, so that it can reserve the memory and check handler.Call.MaxFrame.
//
// This package is for authors of handlers whose responses can be large. Get the [Layout] of the request's version
// with [At], and add up the fields. For example, with l := At(version, 3), a response that has an error code and an
// array of one string of 5 bytes takes l.Header() + 2 + l.Array(1) + l.String(5) + l.Tags() bytes.
package encoded

import "math/bits"

// Layout is how a version of an API encodes lengths. All of its methods return a size in bytes.
type Layout bool

const (
	Legacy   Layout = false // lengths have a fixed width
	Flexible Layout = true  // lengths are varints, and each structure ends in a tag section (KIP-482)
)

// At returns the layout of a version of an API whose first flexible version is flexibleFrom.
func At(version, flexibleFrom int16) Layout { return version >= flexibleFrom }

// Header returns the size of the response header.
func (l Layout) Header() int64 { return 4 + l.Tags() }

// Tags returns the size of an empty tag section, which ends each structure. It is 0 for Legacy.
func (l Layout) Tags() int64 {
	if l {
		return 1
	}
	return 0
}

// String returns the size of a string of n bytes, including its length prefix.
func (l Layout) String(n int) int64 { return l.prefix(n, 2) + int64(n) }

// Array returns the size of the count that precedes an array of n elements. It excludes the elements.
func (l Layout) Array(n int) int64 { return l.prefix(n, 4) }

// Null returns the size of a null string.
func (l Layout) Null() int64 { return l.prefix(-1, 2) }

// NullableString returns the size of s, which is a null string if it is nil.
func (l Layout) NullableString(s *string) int64 {
	if s == nil {
		return l.Null()
	}
	return l.String(len(*s))
}

// prefix returns the size of the prefix for the length n: width bytes, or for Flexible a varint of n+1.
func (l Layout) prefix(n, width int) int64 {
	if !l {
		return int64(width)
	}
	return int64(bits.Len32(uint32(n+1)|1)+6) / 7 // #nosec G115 -- lengths of what is in memory: below 2^31
}
