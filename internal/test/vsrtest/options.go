package vsrtest

import (
	"maps"
	"slices"
)

// Keys of topic options.
const (
	Compression = "compression_algorithm"
	Expiry      = "message_expiry"
	MaxSize     = "max_topic_size"
	SegmentSize = "segment_size"
	SaveAfter   = "messages_required_to_save"
	Fsync       = "enforce_fsync" // only in the prerelease
	Durability  = "durability"    // from the 0.9.0 release on

	// These are only in server 0.10.
	ReplicationFactor = "replication_factor"
	ResizePolicy      = "partition_resize_policy"
)

// Value is an option's value.
type Value struct {
	Kind  uint8
	Bytes string
}

// Text, Bool, Uint32 and Uint64 create values.
func Text(s string) Value   { return Value{2, s} }
func Uint32(n uint32) Value { return Value{11, string(le.AppendUint32(nil, n))} }
func Uint64(n uint64) Value { return Value{12, string(le.AppendUint64(nil, n))} }

func Bool(b bool) Value {
	if b {
		return Value{3, "\x01"}
	}
	return Value{3, "\x00"}
}

// Number returns the value of an integer.
func (v Value) Number() uint64 {
	var b [8]byte
	copy(b[:], v.Bytes)
	return le.Uint64(b[:])
}

// Options are a topic's options by key.
type Options map[string]Value

// Append appends the options in the order of their keys.
func (o Options) Append(to []byte) []byte {
	for _, key := range slices.Sorted(maps.Keys(o)) {
		for _, field := range []Value{Text(key), o[key]} {
			to = append(le.AppendUint32(append(to, field.Kind), uint32(len(field.Bytes))), field.Bytes...)
		}
	}
	return to
}

// ParseOptions returns false if the bytes are cut off.
func ParseOptions(b []byte) (Options, bool) {
	o := Options{}
	for len(b) > 0 {
		var fields [2]Value
		for i := range fields {
			if len(b) < 5 || int(le.Uint32(b[1:])) > len(b)-5 {
				return nil, false
			}
			end := 5 + le.Uint32(b[1:])
			fields[i], b = Value{b[0], string(b[5:end])}, b[end:]
		}
		o[fields[0].Bytes] = fields[1]
	}
	return o, true
}
