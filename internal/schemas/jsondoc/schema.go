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
	// timeLimit is CPU time, so that neither load nor a pause gets a document rejected.
	timeLimit = time.Second
	// unmetered is real time that passes before timeLimit starts to count. The CPU clock is slow to read, and a
	// validation that ends within this time never reads it.
	unmetered = 10 * time.Millisecond
	// A validation may take baseSteps, plus stepsPerValue for each value of the document.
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
// validation therefore uses its own instance, whose hooks share a budget and panic when
// that is spent.
type Schema struct {
	// Unsupported has the error of each pattern that cannot be applied, by its text.
	Unsupported map[string]error
	// Size estimates the memory of the schema with its first instance, in bytes.
	Size int

	backtracks bool
	copies     *copies
}

// instance is one compiled copy of a schema. It serves one validation at a time.
type instance struct {
	schema *jsonschema.Schema
	// subschemas counts the compiled subschemas. branching counts the additional ones that moveBranches has created.
	subschemas, branching int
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

// Validate returns a *jsonschema.ValidationError if the document does not match. It returns ErrTooComplex, or an error
// that matches ErrInvalidSchema, if it cannot tell. If ctx ends while it waits for an instance, it returns the error of
// ctx.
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
	// recheckAt is the earliest real time at which the CPU time can run out. Until then, the CPU clock is not read.
	recheckAt time.Time
	// cpuDeadline is in terms of threadTime. Once it is set, the goroutine is locked to its thread.
	cpuDeadline time.Duration
	steps       int
	// uncounted is the document, until its values have been counted to grant stepsPerValue for each. That is done only
	// when baseSteps are used up, which is rare.
	uncounted any
}

// step charges one step. It panics with ErrTooComplex if the steps or the CPU time are used up.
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

// checkTime panics with ErrTooComplex if the CPU time is used up. Otherwise it returns a real time for which the budget
// is certain to last.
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

// attach makes every subschema that v leads to charge the budget, and adds it to seen. The library has no hook for
// this. But it checks a subschema's format before it descends into the value, so attach gives each subschema a format
// that charges a step.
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
