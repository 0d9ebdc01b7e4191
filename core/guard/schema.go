// Package guard describes the schema of a Kafka request, so that the gateway can validate a body before it
// decodes it. It also implements the process-wide memory budget.
//
// # What a plugin needs
//
// Most plugins need nothing from this package, because handler.For derives the schema from the request's type
// with [SchemaOf]. For a request type that SchemaOf cannot describe, write the schema with [Body] and the
// functions that return a [Field], and pass it to handler.New.
//
// [Budget] and [Lease] are for the gateway's server. A handler reserves memory with the Reserve method of
// handler.Call.
//
// # Why requests have a schema
//
// A small valid frame can decode to far more memory than its size: a 64 KiB Metadata request becomes 6 MB of
// Go values. So [Schema.Check] walks a body without allocating before the codec sees it. Every count must fit
// in the remaining bytes. Check also computes the exact memory needed for decoding, which is then charged to
// the [Budget] or refused.
//
// Check only returns an error. The handler's policy decides how to respond to a rejected body.
//
// # The memory budget
//
// The server takes a [Lease] from the [Budget] for each request, charges the request's memory to it with
// [Lease.Reserve], and calls [Lease.Release] once the response is written. The other methods keep one kind of request
// from starving or deadlocking the rest. README.md has the sizes of these parts:
//
//   - An early request is read while an earlier one on its connection is in flight. Early requests have their own
//     part of the budget ([Lease.ReadEarly]). The remainder is the main budget.
//   - An upload is a large Produce request that is still arriving. It waits behind all other requests
//     ([Lease.BeginUpload]).
//   - Elastic memory is for a response that can shrink, such as that of Fetch ([Lease.ReserveElastic]).
//   - The filters' share is for record filters, which learn their needs as they work ([Lease.ForFilters]).
//   - The allowance for unread responses limits what slow clients can keep in memory ([Lease.Sending]).
package guard

import "reflect"

// Schema is a request schema: the body's fields in wire order, at every version.
// The zero Schema describes a body without fields that is never flexible.
type Schema struct {
	flexible int16
	fields   []Field
}

// NeverFlexible is the flexibleFrom of an API whose layout predates KIP-482 at
// every supported version.
const NeverFlexible int16 = 1<<15 - 1

// Body returns the schema of a request whose layout is flexible (KIP-482:
// compact lengths and tag sections) from the given version on.
func Body(flexibleFrom int16, fields ...Field) Schema {
	return Schema{flexible: flexibleFrom, fields: fields}
}

type kind uint8

const (
	kindFixed  kind = iota // size bytes
	kindString             // length prefix and bytes; decoded into a copy
	kindBytes              // length prefix and bytes; decoded as an alias
	kindArray              // count and elements
	kindStruct             // one presence byte and the fields
	kindNested             // only the fields
)

// Field is one field of a Schema: a type from the constructors below, narrowed
// to some versions by [Field.Since], [Field.Until] and [Field.NullableSince].
type Field struct {
	kind     kind
	size     int64 // kindFixed: bytes on the wire; else bytes of the Go value
	since    int16
	until    int16 // last version that has the field
	nullable int16 // first version at which the field may be null
	tagged   bool  // kindArray, kindStruct: elements end in a tag section when flexible
	elem     []Field
}

const never = NeverFlexible

func field(k kind, size int64, elem ...Field) Field {
	return Field{kind: k, size: size, until: never, nullable: never, elem: elem}
}

func sizeOf(t reflect.Type) int64 { return int64(t.Size()) } // #nosec G115 -- the size of a type

// Bool and the functions that follow it return the protocol's fixed-width types.
func Bool() Field    { return field(kindFixed, 1) }
func Int8() Field    { return field(kindFixed, 1) }
func Int16() Field   { return field(kindFixed, 2) }
func Int32() Field   { return field(kindFixed, 4) }
func Int64() Field   { return field(kindFixed, 8) }
func Float64() Field { return field(kindFixed, 8) }
func UUID() Field    { return field(kindFixed, 16) }

// String is a string; use NullableSince for a nullable one.
func String() Field { return field(kindString, 0) }

// Bytes is a byte array or a records field: the decoder aliases it.
func Bytes() Field { return field(kindBytes, 0) }

// Array is an array whose elements decode to values of the Go type E and have
// the given fields on the wire:
//
//	guard.Array[string](guard.String())
//	guard.Array[kmsg.MetadataRequestTopic](guard.UUID().Since(10), guard.String())
//
// Elements that are structures end in a tag section at flexible versions.
func Array[E any](fields ...Field) Field { return array(reflect.TypeFor[E](), fields...) }

func array(e reflect.Type, fields ...Field) Field {
	f := field(kindArray, sizeOf(e), fields...)
	f.tagged = e.Kind() == reflect.Struct
	return f
}

// NullableStruct is a structure that is preceded by one byte, −1 for null, and
// decodes to a pointer to E.
func NullableStruct[E any](fields ...Field) Field {
	return nullableStruct(reflect.TypeFor[E](), fields...)
}

func nullableStruct(e reflect.Type, fields ...Field) Field {
	f := field(kindStruct, sizeOf(e), fields...)
	f.nullable, f.tagged = 0, true
	return f
}

// Since restricts the field to version v and later.
func (f Field) Since(v int16) Field { f.since = v; return f }

// Until restricts the field to version v and earlier.
func (f Field) Until(v int16) Field { f.until = v; return f }

// NullableSince allows null from version v on.
func (f Field) NullableSince(v int16) Field { f.nullable = v; return f }

// Nullable allows null at every version.
func (f Field) Nullable() Field { return f.NullableSince(0) }

func (f Field) at(version int16) bool { return f.since <= version && version <= f.until }

// Arrays returns the minimum encoded element size, in bytes, of each array at a
// version, in wire order with outer arrays first. It is for the test that
// compares schemas with the codec.
func (s Schema) Arrays(version int16) []int {
	return arrays(nil, s.fields, version, version >= s.flexible)
}

func arrays(dst []int, fields []Field, version int16, flexible bool) []int {
	for _, f := range fields {
		if !f.at(version) {
			continue
		}
		if f.kind == kindArray {
			dst = append(dst, smallest(f.elem, version, flexible, flexible && f.tagged))
		}
		dst = arrays(dst, f.elem, version, flexible)
	}
	return dst
}
