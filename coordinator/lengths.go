package coordinator

import "math/bits"

// Lengths holds what is needed to compute the encoded size of a [Description] before it is
// built: the group's own strings and, for each member field, the total over all members.
type Lengths struct {
	Group        string
	State        State
	ProtocolType string
	Protocol     string
	Members      int
	MemberIDs    Sum
	InstanceIDs  Sum // includes null instance IDs
	ClientIDs    Sum
	ClientHosts  Sum
	Metadata     Sum // for the selected protocol
	Assignments  Sum
	Type         string // the group type, as in Description
}

// Sum accumulates the size of one field over several members. It supports both of Kafka's
// length encodings: a fixed-width prefix, and the compact encoding's varint of length+1.
type Sum struct {
	Count    int   // number of values, including nulls
	Bytes    int64 // total size of the values, without prefixes
	Prefixes int64 // total size of the varint prefixes; a null takes one byte
}

// Add adds a value of n bytes the given number of times. Pass -1 as n for a null value, and
// -1 as times to remove a value.
func (s *Sum) Add(n int, times int) {
	s.Count += times
	s.Bytes += int64(times * max(n, 0))
	s.Prefixes += int64(times * uvarintLen(uint32(n+1)))
}

// Legacy returns the size in the non-compact encoding, where each length prefix has width bytes.
func (s Sum) Legacy(width int) int64 { return int64(s.Count*width) + s.Bytes }

// Compact returns the encoded size with varint length prefixes.
func (s Sum) Compact() int64 { return s.Prefixes + s.Bytes }

// uvarintLen returns the length of an unsigned varint: 1 byte for each 7 bits.
func uvarintLen(u uint32) int { return max((bits.Len32(u)+6)/7, 1) }
