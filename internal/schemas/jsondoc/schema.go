package jsondoc

import (
	"context"
	"errors"
	"reflect"
	"runtime"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// Limits on one validation. Patterns that backtrack and recursive alternatives both take
// exponential time on some documents. A step applies one subschema to one value.
const (
	timeLimit                = time.Second           // of CPU time, so that load or a pause rejects nothing
	unmetered                = 10 * time.Millisecond // comes first, because the CPU clock is slow to read
	baseSteps, stepsPerValue = 250_000, 1000
	stepsPerClockReading     = 64
)

// The memory of one validation in bytes: for each byte of text, for each value with its errors, and for
// each byte that a pattern may have to backtrack over.
const costPerByte, costPerValue, costPerBacktrack = 5, 400, 64

// ErrTooComplex is the error of a validation that has reached a limit.
var ErrTooComplex = errors.New("checking it takes too long; simplify the schema's patterns or recursive alternatives")

// ErrInvalidSchema marks an error for which the schema is at fault, and not the document.
var ErrInvalidSchema = errors.New("the schema is invalid or unsupported")

// Schema is a JSON Schema whose validations take bounded time. It is safe for concurrent use.
//
// The library cannot cancel a validation, and passes no context to patterns. Each concurrent
// validation therefore uses its own compiled copy, whose hooks share a budget and panic when
// that is spent.
type Schema struct {
	// Unsupported has the error of each pattern that cannot be applied, by its text.
	Unsupported map[string]error
	// Size estimates the memory of the schema with its first copy, in bytes.
	Size int

	backtracks bool
	copies     *copies
}

type instance struct {
	schema                *jsonschema.Schema
	subschemas, branching int // how many it has, and how many more hold their branches (prune.go)
	budget                budget
	// deferFormats moves the check of each format behind the other keywords of its schema (format.go).
	deferFormats bool
}

// Cost estimates the memory in bytes that it takes to parse a text and validate it.
func (s *Schema) Cost(text []byte) int {
	cost := costPerByte*len(text) + costPerValue*min(mostValues(text), maxValues)
	if s.backtracks {
		cost += min(costPerBacktrack*len(text), 8*maxBacktrackSlots)
	}
	return cost
}

// Validate returns a *jsonschema.ValidationError if the document does not match. It returns
// ErrTooComplex, or an error that matches ErrInvalidSchema, if it cannot tell. If ctx ends while all
// copies are in use, it returns that error.
func (s *Schema) Validate(ctx context.Context, doc any) error { return s.validate(ctx, doc, false) }

func (s *Schema) validate(ctx context.Context, doc any, deferFormats bool) (err error) {
	in, err := s.copies.take(ctx)
	if err != nil {
		return err
	}
	defer s.copies.put(in)
	defer func() {
		if in.budget.cpuDeadline != 0 {
			runtime.UnlockOSThread()
		}
		in.budget = budget{}
		if cause := recover(); cause == ErrTooComplex {
			err = ErrTooComplex
		} else if p, ok := cause.(unsupportedPattern); ok {
			err = p.err
		} else if cause != nil {
			panic(cause)
		}
	}()
	in.budget = budget{recheckAt: time.Now().Add(unmetered), steps: baseSteps, uncounted: doc}
	in.deferFormats = deferFormats
	return in.schema.Validate(doc)
}

// budget is what is left for the current validation.
type budget struct {
	// recheckAt is the earliest time at which the CPU time can be spent.
	recheckAt time.Time
	// cpuDeadline is in terms of threadTime. Once it is set, the goroutine is locked to its thread.
	cpuDeadline time.Duration
	steps       int
	// uncounted is the document until the steps for its values are added, which few validations need.
	uncounted any
}

// step panics if the steps or the CPU time are spent.
func (b *budget) step() {
	if b.steps == 0 && b.uncounted != nil {
		b.steps = stepsPerValue * countValues(b.uncounted)
		b.uncounted = nil
	}
	b.steps--
	if b.steps < 0 {
		panic(ErrTooComplex)
	}
	if b.steps%stepsPerClockReading == 0 {
		b.checkTime()
	}
}

// checkTime panics if the CPU time is spent. Otherwise it returns how long it will last at least.
func (b *budget) checkTime() time.Duration {
	if left := time.Until(b.recheckAt); left > 0 {
		return left
	}
	if b.cpuDeadline == 0 {
		runtime.LockOSThread()
		b.cpuDeadline = threadTime() + timeLimit
	}
	left := b.cpuDeadline - threadTime()
	if left <= 0 {
		panic(ErrTooComplex)
	}
	b.recheckAt = time.Now().Add(left)
	return left
}

// attach makes every schema that v leads to charge the budget. It uses the format check, which
// the library calls before it descends.
func (in *instance) attach(v reflect.Value, seen map[*jsonschema.Schema]bool) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if s, ok := reflect.TypeAssert[*jsonschema.Schema](v); ok && s != nil {
			if seen[s] {
				return
			}
			seen[s] = true
			s.Format = in.budget.charging(in.deferrable(s))
			v = reflect.ValueOf(s)
		}
		in.attach(v.Elem(), seen)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				in.attach(value, seen)
			}
		}
	case reflect.Slice, reflect.Map:
		for _, element := range v.Seq2() {
			in.attach(element, seen)
		}
	}
}

// charging returns a format that charges one step, and then checks next, which may be nil.
func (b *budget) charging(next *jsonschema.Format) *jsonschema.Format {
	if next == nil {
		next = &jsonschema.Format{Validate: func(any) error { return nil }}
	}
	return &jsonschema.Format{Name: next.Name, Validate: func(value any) error {
		b.step()
		return next.Validate(value)
	}}
}
