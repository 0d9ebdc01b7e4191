package jsondoc

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// Limits on one validation. Patterns that backtrack and recursive alternatives both take
// exponential time on some documents. A step applies one subschema to one value, and may
// allocate an error, so the limit on steps also bounds memory.
const (
	timeLimit                = time.Second           // of CPU time, so that load or a pause rejects nothing
	unmetered                = 10 * time.Millisecond // comes first, because the CPU clock is slow to read
	baseSteps, stepsPerValue = 250_000, 1000
	stepsPerClockReading     = 64
)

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

	compile func() (*instance, error)
	// first holds a copy that the garbage collector does not take, and others holds the rest.
	first  atomic.Pointer[instance]
	others sync.Pool
}

type instance struct {
	schema      *jsonschema.Schema
	budget      budget
	unsupported map[string]error
	// deferFormats moves the check of each format behind the other keywords of its schema (format.go).
	deferFormats bool
}

// compilePattern notes the schema's unsupported patterns. Those that come later are from documents.
func (in *instance) compilePattern(pattern string) (jsonschema.Regexp, error) {
	re, err := in.budget.compilePattern(pattern)
	if p, ok := re.(unsupportedPattern); ok && in.schema == nil {
		in.unsupported[pattern] = p.err
	}
	return re, err
}

// Compile compiles the schema at a URL. It loads each document once. configure sets the options
// of a compiler.
func Compile(url string, loader jsonschema.URLLoader, configure func(*jsonschema.Compiler)) (*Schema, error) {
	documents := &cachedLoader{next: loader}
	s := &Schema{compile: func() (_ *instance, err error) {
		in, compiler := &instance{unsupported: map[string]error{}}, jsonschema.NewCompiler()
		configure(compiler)
		compiler.UseLoader(documents)
		compiler.UseRegexpEngine(in.compilePattern)
		if in.schema, err = compiler.Compile(url); err == nil {
			in.attach(reflect.ValueOf(in.schema), map[*jsonschema.Schema]bool{})
		}
		return in, err
	}}
	in, err := s.compile()
	if err != nil {
		return nil, err
	}
	s.Unsupported = in.unsupported
	s.first.Store(in)
	return s, nil
}

// Validate returns a *jsonschema.ValidationError if the document does not match. It returns
// ErrTooComplex, or an error that matches ErrInvalidSchema, if it cannot tell.
func (s *Schema) Validate(doc any) error { return s.validate(doc, false) }

func (s *Schema) validate(doc any, deferFormats bool) (err error) {
	in := s.first.Swap(nil)
	if in == nil {
		in, _ = s.others.Get().(*instance)
	}
	if in == nil {
		if in, err = s.compile(); err != nil {
			return fmt.Errorf("compile the schema again: %w", err)
		}
	}
	defer func() {
		if in.budget.cpuDeadline != 0 {
			runtime.UnlockOSThread()
		}
		if cause := recover(); cause == ErrTooComplex {
			err = ErrTooComplex
		} else if p, ok := cause.(unsupportedPattern); ok {
			err = p.err
		} else if cause != nil {
			panic(cause)
		}
		if !s.first.CompareAndSwap(nil, in) {
			s.others.Put(in)
		}
	}()
	values := 0
	_ = checkLimits(doc, 0, &values) // only to count them
	in.budget = budget{recheckAt: time.Now().Add(unmetered), steps: baseSteps + stepsPerValue*values}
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
		if b.steps--; b.steps < 0 {
			panic(ErrTooComplex)
		}
		if b.steps%stepsPerClockReading == 0 {
			b.checkTime()
		}
		return next.Validate(value)
	}}
}

// cachedLoader gives all copies of a schema the same documents, even if their files change.
type cachedLoader struct {
	next jsonschema.URLLoader
	docs sync.Map // by URL
}

func (l *cachedLoader) Load(url string) (any, error) {
	if doc, ok := l.docs.Load(url); ok {
		return doc, nil
	}
	doc, err := l.next.Load(url)
	if err == nil {
		l.docs.Store(url, doc)
	}
	return doc, err
}
