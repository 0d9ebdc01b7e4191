package dispatch

import (
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
)

// This file finds the error codes in any response, for the error metrics and for traces.

// codeFinder finds the error codes in responses of one type. The protocol library, kmsg, names
// every error code field "...ErrorCode", so reflection finds them without a list of APIs. The type
// is inspected once; each response is then walked only along the fields that lead to codes.
type codeFinder struct {
	responseType reflect.Type
	steps        []step
}

// step is a struct field that is an error code or has error codes nested in it.
type step struct {
	field int          // its index in the struct
	kind  reflect.Kind // Int16 for a code; Struct, Slice or Pointer if next leads to the codes
	next  []step
}

// codesOf returns the codeFinder for responses of the same type as resp.
func codesOf(resp kmsg.Response) codeFinder {
	t := reflect.TypeOf(resp)
	if t == nil || t.Kind() != reflect.Pointer || t.Elem().Kind() != reflect.Struct {
		return codeFinder{}
	}
	return codeFinder{responseType: t, steps: stepsOf(t.Elem(), maxDepth)}
}

// maxDepth exceeds the nesting depth of any response in the protocol.
const maxDepth = 8

// stepsOf returns the fields of struct type t that are error codes, or that contain some within
// depth levels of nesting.
func stepsOf(t reflect.Type, depth int) []step {
	var steps []step
	for i := range t.NumField() {
		f := t.Field(i)
		kind, inner := f.Type.Kind(), f.Type
		if kind == reflect.Slice || kind == reflect.Pointer {
			inner = inner.Elem()
		}
		switch {
		case !f.IsExported() && !f.Anonymous:
		case kind == reflect.Int16 && strings.HasSuffix(f.Name, "ErrorCode"):
			steps = append(steps, step{field: i, kind: kind})
		case inner.Kind() == reflect.Struct && depth > 0:
			if next := stepsOf(inner, depth-1); next != nil {
				steps = append(steps, step{field: i, kind: kind, next: next})
			}
		}
	}
	return steps
}

// codeCounter counts the error codes in a response. Consecutive equal codes, which
// are common in responses about many partitions, update the metric once.
type codeCounter struct {
	route   *route // the API whose metric is updated
	code    int16  // the latest non-zero code
	repeats int    // occurrences of code that are not in the metric yet
	first   int16  // the first non-zero code
}

func (counter *codeCounter) add(code int16) {
	if code == 0 {
		return
	}
	if counter.first == 0 {
		counter.first = code
	}
	if code != counter.code {
		counter.flush()
		counter.code = code
	}
	counter.repeats++
}

func (counter *codeCounter) flush() {
	if counter.repeats > 0 {
		counter.route.countErrors(counter.code, counter.repeats)
		counter.repeats = 0
	}
}

// countCodes adds every error code of a response to the counter. It ignores a
// response of another type.
func (c codeFinder) countCodes(resp kmsg.Response, counter *codeCounter) {
	if len(c.steps) == 0 {
		return
	}
	if v := reflect.ValueOf(resp); v.Type() == c.responseType && !v.IsNil() {
		walk(v.Elem(), c.steps, counter)
	}
	counter.flush()
}

func walk(v reflect.Value, steps []step, counter *codeCounter) {
	for i := range steps {
		s := &steps[i]
		f := v.Field(s.field)
		switch s.kind {
		case reflect.Int16:
			counter.add(int16(f.Int())) // #nosec G115 -- an int16 read by reflection
		case reflect.Struct:
			walk(f, s.next, counter)
		case reflect.Pointer:
			if !f.IsNil() {
				walk(f.Elem(), s.next, counter)
			}
		case reflect.Slice:
			for j := range f.Len() {
				walk(f.Index(j), s.next, counter)
			}
		}
	}
}

// codeName is Kafka's name of an error code: "UNKNOWN_TOPIC_OR_PARTITION".
func codeName(code int16) string { return protocol.ErrorName(kerr.TypedErrorForCode(code)) }
