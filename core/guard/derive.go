package guard

import (
	"bytes"
	"iter"
	"math"
	"reflect"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// derived caches the Schema of each request type.
var derived sync.Map

// SchemaOf returns the schema of one of kmsg's requests, at every version:
//
//	guard.SchemaOf(new(kmsg.HeartbeatRequest))
//
// It finds the fields by changing each in turn and comparing the encodings. That also works for
// a plugin's own request, if it encodes only exported fields, in their order and as kmsg would.
func SchemaOf(req kmsg.Request) Schema {
	t := reflect.TypeOf(req).Elem()
	if s, ok := derived.Load(t); ok {
		return s.(Schema)
	}
	root := withDefaults(t)
	p, s := probe{root.Addr().Interface().(kmsg.Request)}, Schema{flexible: NeverFlexible}
	for v := p.MaxVersion(); v >= 0; v-- {
		p.SetVersion(v)
		if p.IsFlexible() {
			s.flexible = v
		}
	}
	s.fields = p.fields(root)
	derived.Store(t, s)
	return s
}

// withDefaults returns a new value. The codec omits a tagged field that has its default.
func withDefaults(t reflect.Type) reflect.Value {
	v := reflect.New(t)
	if d, ok := v.Interface().(interface{ Default() }); ok {
		d.Default()
	}
	return v.Elem()
}

// probe discovers a request's wire format by experiment: it changes one field, encodes the request at each version,
// and looks where the bytes differ. The reflect.Values that its methods get are fields inside that request.
type probe struct{ kmsg.Request }

// with sets v to value, calls f, and restores v.
func with(v, value reflect.Value, f func()) {
	defer v.Set(reflect.ValueOf(v.Interface()))
	v.Set(value)
	f()
}

// unchanged is the position of a change that has no effect.
const unchanged = math.MaxInt

// position returns the index of the first byte of the encoded body that changes when v is set to value. It returns
// unchanged if the version does not encode v.
func (p probe) position(version int16, v, value reflect.Value) (at int) {
	p.SetVersion(version)
	before, after := p.AppendTo(nil), []byte(nil)
	with(v, value, func() { after = p.AppendTo(nil) })
	if bytes.Equal(before, after) {
		return unchanged
	}
	for before[at] == after[at] { // no body is a prefix of another
		at++
	}
	return at
}

// fields returns the schema of a structure: its untagged fields, each with the versions that have it.
//
// It first finds where the structure's tag section begins in each version (ends), by adding an unknown tag. A version
// has a field if changing that field changes a byte before the tag section.
func (p probe) fields(s reflect.Value) (fields []Field) {
	var tag kmsg.Tags
	tag.Set(0, nil)
	ends := make([]int, p.MaxVersion()+1)
	for version := range p.MaxVersion() + 1 {
		ends[version] = unchanged
		if tags := s.FieldByName("UnknownTags"); tags.IsValid() {
			ends[version] = p.position(version, tags, reflect.ValueOf(tag))
		}
	}
	for member, v := range exportedFields(s) {
		if member.Name == "UnknownTags" || member.Name == "Version" && s.Addr().Interface() == p.Request {
			continue
		}
		since, until, changed := never, int16(-1), other(v)
		for version := range p.MaxVersion() + 1 {
			if p.position(version, v, changed) < ends[version] {
				since, until = min(since, version), version
			}
		}
		if since <= until {
			fields = append(fields, p.field(v).Since(since).Until(until))
		}
	}
	return fields
}

// exportedFields returns the exported fields of a structure, with those of an embedded one in its place.
func exportedFields(s reflect.Value) iter.Seq2[reflect.StructField, reflect.Value] {
	return func(yield func(reflect.StructField, reflect.Value) bool) {
		for _, member := range reflect.VisibleFields(s.Type()) {
			if !member.IsExported() || member.Anonymous && member.Type.Kind() == reflect.Struct {
				continue
			}
			v, err := s.FieldByIndexErr(member.Index)
			if err != nil {
				continue // it is behind an embedded pointer, which counts as a nullable structure
			}
			if !yield(member, v) {
				return
			}
		}
	}
}

// field returns the Field for v, without its versions. v must have its default value. To probe the elements of an
// array or a nullable structure, field temporarily gives v one element.
func (p probe) field(v reflect.Value) (f Field) {
	t := v.Type()
	switch {
	case t.Kind() == reflect.String:
		return String()
	case t == reflect.TypeFor[*string]():
		return String().NullableSince(p.nullableSince(v, reflect.New(t.Elem())))
	case t == reflect.TypeFor[[]byte]():
		f = Bytes()
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Struct:
		with(v, other(v), func() { f = array(t.Elem(), p.fields(v.Index(0))...) })
	case t.Kind() == reflect.Slice:
		with(v, other(v), func() { f = array(t.Elem(), p.field(v.Index(0))) })
	case t.Kind() == reflect.Pointer:
		with(v, other(v), func() { f = nullableStruct(t.Elem(), p.fields(v.Elem())...) })
		return f
	case t.Kind() == reflect.Struct:
		return field(kindNested, 0, p.fields(v)...)
	default:
		return field(kindFixed, sizeOf(t))
	}
	return f.NullableSince(p.nullableSince(v, reflect.MakeSlice(t, 0, 0)))
}

// nullableSince returns the first version at which the codec tells a nil value from an empty one.
func (p probe) nullableSince(v, empty reflect.Value) int16 {
	for version := range p.MaxVersion() + 1 {
		if p.position(version, v, empty) != unchanged {
			return version
		}
	}
	return never
}

// other returns a value that differs from a default, and is not empty.
func other(v reflect.Value) reflect.Value {
	o := withDefaults(v.Type())
	switch kind := v.Kind(); {
	case kind == reflect.Bool:
		o.SetBool(!v.Bool())
	case v.CanInt():
		o.SetInt(^v.Int())
	case v.CanUint():
		o.SetUint(^v.Uint())
	case v.CanFloat():
		o.SetFloat(v.Float() + 1)
	case kind == reflect.String:
		o.SetString(v.String() + "x")
	case kind == reflect.Array:
		o.Index(0).Set(other(v.Index(0)))
	case kind == reflect.Struct:
		for first, value := range exportedFields(v) {
			o.FieldByIndex(first.Index).Set(other(value))
			break
		}
	case kind == reflect.Slice:
		return reflect.Append(o, withDefaults(v.Type().Elem()))
	case v.Type() == reflect.TypeFor[*string]():
		return reflect.ValueOf(new("x"))
	default:
		return withDefaults(v.Type().Elem()).Addr()
	}
	return o
}
