package jsondoc

import (
	"cmp"
	"reflect"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// A backtracking pattern is estimated to take backtrackingBytes, plus backtrackingBytesPerByte for each byte of its
// text.
const backtrackingBytes, backtrackingBytesPerByte = 4 << 10, 128

// Compile compiles the first instance of the schema at a URL, and estimates its memory. It fails if the estimate
// exceeds the limit of documents. configure sets the options of the compiler, for this instance and for each later one.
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
	// The library's built-in metaschemas do not pass through documents, so the size lacks those that the schema refers
	// to.
	size.perCopy = max(size.perCopy, first.subschemas*subschemaBytes)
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
			delete(source.patterns, text) // it uses the budget of the first instance, so others cannot share it
		}
	}
	source.measured = true
	s.copies.put(first)
	return s, nil
}

// source has what is needed to compile more instances of one schema.
//
// While Compile builds the first instance, source collects the schema's patterns and charges their memory to documents.
// Compile then sets measured. From then on source is read-only, so spares can be compiled concurrently without a lock.
type source struct {
	url       string
	documents *Documents
	configure func(*jsonschema.Compiler)

	measured bool
	// patterns has the compiled patterns that all instances share, by their text.
	patterns map[string]jsonschema.Regexp
	// tooLarge is set if a pattern has taken the schema beyond its memory limit. Compile returns it in place of the
	// library's error.
	tooLarge error
}

// compile returns a new instance, in which every subschema charges the instance's budget.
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
		// Once the schema is compiled, the library calls this only to check a value with the format "regex". Such
		// patterns come from the validated documents, so they must not accumulate in own.
		if err == nil && in.schema == nil {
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

// pattern returns the shared pattern with this text, or else compiles it for the instance. While the first instance is
// being compiled, it also records the pattern and charges its memory.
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
