package jsonschema

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
	"github.com/iggykafka/gateway/internal/schemas/jsondoc"
)

// MaxSubschemas limits the objects and booleans of a JSON Schema with its references, because the
// time to compile it grows with their square.
const MaxSubschemas = 10_000

// Definition is a parsed schema, as a registry needs it. It is immutable.
type Definition struct {
	syntax.Parsed
	Root *jsonschema.Schema
	// whole has Root and the possible targets of its dynamic references. It is nil if those are unknown.
	whole []*jsonschema.Schema
}

// Define parses a schema for a registry.
func Define(text string, references []syntax.Reference) (*Definition, error) {
	compact, err := syntax.CompactSchema(text)
	if err != nil {
		return nil, err
	}
	doc, err := jsondoc.Parse(compact)
	if err != nil {
		return nil, err
	}
	normal, err := json.Marshal(doc) // with sorted members
	if err != nil {
		return nil, err
	}
	compiler := jsonschema.NewCompiler()
	compiler.DefaultDraft(jsonschema.Draft7)
	loader := &limitedLoader{next: &jsonSchema{text: text, references: references}}
	dynamic := &dynamicFinder{next: jsondoc.NewDocuments(loader, MaxCompiledBytes)}
	compiler.UseLoader(dynamic)
	compiler.UseRegexpEngine((&patterns{byText: map[string]*pattern{}}).get)
	root, err := compiler.Compile(rootURL)
	if err != nil {
		return nil, errors.New(oneLine(jsondoc.Shorten(err)))
	}
	parsed := syntax.Parsed{Text: string(compact), Fingerprint: sha256.Sum256(normal)}
	return &Definition{parsed, root, dynamic.resolve(compiler, root)}, nil
}

// limitedLoader enforces the limits on references and subschemas. It counts a reference each time that it is loaded,
// because many URLs can lead to the same reference, and each is compiled separately.
type limitedLoader struct {
	next              jsonschema.URLLoader
	subschemas, loads int
}

func (l *limitedLoader) Load(url string) (any, error) {
	l.loads++
	if l.loads > syntax.MaxReferences+1 {
		return nil, fmt.Errorf("the schema has more than %d references", syntax.MaxReferences)
	}
	doc, err := l.next.Load(url)
	l.count(doc)
	if l.subschemas > MaxSubschemas {
		return nil, fmt.Errorf("the schema and its references have more than %d objects and booleans", MaxSubschemas)
	}
	return doc, err
}

func (l *limitedLoader) count(doc any) {
	switch doc := doc.(type) {
	case bool:
		l.subschemas++
	case []any:
		for _, item := range doc {
			l.count(item)
		}
	case map[string]any:
		l.subschemas++
		for _, member := range doc {
			l.count(member)
		}
	}
}

// pattern is a regular expression that is compiled only if a comparison needs to evaluate it. That uses Go's engine,
// which takes linear time but lacks some syntax. A pattern that Go cannot compile is compatible only with a pattern of
// the same text.
type pattern struct {
	text     string
	compiled func() (*jsondoc.Linear, error)
}

// Limits on the patterns that are evaluated: the text of each, and what all of one schema compile to.
const (
	maxPatternBytes         = 1000
	maxCompiledPatternBytes = 16 << 20
)

// patterns has the patterns of one schema, and counts the memory that they compile to.
type patterns struct {
	byText map[string]*pattern
	bytes  atomic.Int64
}

func (p *patterns) get(text string) (jsonschema.Regexp, error) {
	if p.byText[text] == nil {
		p.byText[text] = &pattern{text, sync.OnceValues(func() (*jsondoc.Linear, error) { return p.parse(text) })}
	}
	return p.byText[text], nil
}

func (p *patterns) parse(text string) (*jsondoc.Linear, error) {
	if len(text) > maxPatternBytes {
		return nil, errors.ErrUnsupported
	}
	linear, err := jsondoc.ParseLinear(text)
	if err == nil && p.bytes.Add(int64(linear.Size)) > maxCompiledPatternBytes {
		return nil, errors.ErrUnsupported
	}
	return linear, err
}

func (p *pattern) String() string { return p.text }

func (p *pattern) MatchString(s string) bool {
	re, err := p.compiled()
	return err == nil && re.MatchString(s)
}

// matches reports whether a pattern matches s. sure is false if the pattern cannot be evaluated.
func (c *jsonComparison) matches(re jsonschema.Regexp, s string) (match, sure bool) {
	p, ok := re.(*pattern)
	if !ok || !c.Spend(1+len(s)*len(p.text)/16) {
		return false, false
	}
	_, err := p.compiled()
	return p.MatchString(s), err == nil
}
