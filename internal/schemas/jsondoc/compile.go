package jsondoc

import (
	"cmp"
	"reflect"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// The memory in bytes of a pattern that backtracks, and of each byte of its text.
const backtrackingBytes, backtrackingBytesPerByte = 4 << 10, 128

// Compile compiles the schema at a URL. configure sets the options of a compiler.
func Compile(url string, documents *Documents, configure func(*jsonschema.Compiler)) (*Schema, error) {
	source := &source{url: url, documents: documents, configure: configure, patterns: map[string]jsonschema.Regexp{}}
	first, err := source.compile()
	if err != nil {
		return nil, cmp.Or(source.tooLarge, Shorten(err))
	}
	size, err := documents.charge(footprint{perCopy: first.branching * subschemaBytes})
	if err != nil {
		return nil, err
	}
	size.perCopy = max(size.perCopy, first.subschemas*subschemaBytes) // the metaschemas are not loaded
	s := &Schema{
		Unsupported: map[string]error{},
		Size:        size.shared + size.perCopy,
		copies:      &copies{compile: source.compile, size: size.perCopy, available: make(chan struct{}, maxCopies), spares: processSpares},
	}
	for text, pattern := range source.patterns {
		switch pattern := pattern.(type) {
		case unsupportedPattern:
			s.Unsupported[text] = pattern.err
		case backtrackingPattern:
			s.backtracks = true
			delete(source.patterns, text) // it belongs to the first copy
		}
	}
	source.measured = true
	s.copies.put(first)
	return s, nil
}

// source compiles the copies of a schema. It changes only until the first copy has been measured.
type source struct {
	url       string
	documents *Documents
	configure func(*jsonschema.Compiler)

	measured bool
	// patterns has those that the copies share, by their text.
	patterns map[string]jsonschema.Regexp
	tooLarge error
}

func (s *source) compile() (_ *instance, err error) {
	in, compiler := new(instance), jsonschema.NewCompiler()
	own := map[string]jsonschema.Regexp{}
	s.configure(compiler)
	compiler.UseLoader(s.documents)
	compiler.UseRegexpEngine(func(text string) (jsonschema.Regexp, error) {
		if known, ok := own[text]; ok {
			return known, nil
		}
		pattern, err := s.pattern(in, text)
		if err == nil && in.schema == nil { // those that come later are from documents
			own[text] = pattern
		}
		return pattern, err
	})
	in.schema, err = compiler.Compile(s.url)
	if err != nil {
		return nil, err
	}
	all := map[*jsonschema.Schema]bool{}
	in.attach(reflect.ValueOf(in.schema), all)
	in.subschemas = len(all)
	for schema := range all {
		if in.moveBranches(schema) {
			in.branching++
		}
	}
	return in, nil
}

// pattern compiles a pattern for a copy, unless all copies share it.
func (s *source) pattern(in *instance, text string) (jsonschema.Regexp, error) {
	if shared, ok := s.patterns[text]; ok || s.tooLarge != nil {
		return shared, s.tooLarge
	}
	pattern, err := in.budget.compilePattern(text)
	if err != nil || s.measured {
		return pattern, err
	}
	size := footprint{perCopy: backtrackingBytes + backtrackingBytesPerByte*len(text)}
	if linear, ok := pattern.(linearPattern); ok {
		size = footprint{shared: linear.Size}
	}
	s.patterns[text] = pattern
	_, s.tooLarge = s.documents.charge(size)
	return pattern, s.tooLarge
}
