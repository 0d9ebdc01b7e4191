package jsondoc

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/dlclark/regexp2/v2"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// Limits on patterns that need backtracking. With the format regex, a document supplies the pattern.
const (
	maxPatternBytes   = 32 << 10
	maxBacktrackSlots = 4 << 20
)

// escapes matches an escaped backslash, or a character as one \u escape or as a surrogate pair.
var escapes = regexp.MustCompile(`\\\\|\\u(?:[0-9a-cA-CefEF][[:xdigit:]]|[dD][0-7]|[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F])[[:xdigit:]]{2}`)

// withGoEscapes rewrites \u escapes, which Go's syntax lacks.
func withGoEscapes(pattern string) string {
	return escapes.ReplaceAllStringFunc(pattern, func(escape string) string {
		var char string
		if escape == `\\` || json.Unmarshal([]byte(`"`+escape+`"`), &char) != nil {
			return escape
		}
		return fmt.Sprintf(`\x{%x}`, []rune(char)[0])
	})
}

// literalInLegacy matches \p, \P, \Q and \x{. The legacy dialect, which is ECMAScript without its Unicode flag, would
// silently read these escapes as plain letters.
var literalInLegacy = regexp.MustCompile(`(?:^|[^\\])(?:\\\\)*\\(?:[pPQ]|x\{)`)

// reading is a way to compile a pattern for the backtracking engine.
type reading struct {
	text    string
	dialect regexp2.RegexOptions
}

// compilePattern compiles a pattern of a schema. It fails only if the pattern is malformed or too long.
//
// A pattern may be well formed, but use a feature that the gateway does not support. The result is then an
// unsupportedPattern, which fails only the documents that it is applied to. Other documents stay valid, and a gateway
// that is configured with such a schema still starts.
func (b *budget) compilePattern(pattern string) (jsonschema.Regexp, error) {
	re, err := b.compileAsMeant(pattern)
	if err == nil || len(pattern) > maxPatternBytes {
		return re, err
	}
	// If Go can parse the pattern, as with the flag (?U), give it Go's meaning. The exception is Java's \b{g}, which Go
	// would read as a word boundary and literal text.
	if linear, err := ParseLinear(withGoEscapes(pattern)); err == nil && !strings.Contains(pattern, `\b{g`) {
		return linearPattern{linear, pattern}, nil
	}
	for _, dialect := range []regexp2.RegexOptions{regexp2.ECMAScript | regexp2.Unicode, regexp2.RE2, regexp2.ECMAScript} {
		if _, malformed := regexp2.Compile(pattern, dialect); malformed == nil {
			return unsupportedPattern{pattern, fmt.Errorf("%w: pattern '%.200s': %.200s", ErrInvalidSchema, pattern, err.Error())}, nil
		}
	}
	return nil, err
}

// compileAsMeant compiles a pattern in the dialect that its author is likely to have meant. It prefers Go's engine,
// which takes linear time, and falls back on the backtracking engine.
func (b *budget) compileAsMeant(pattern string) (jsonschema.Regexp, error) {
	java, onlyJava, err := fromJava(pattern)
	if err != nil {
		return nil, err
	}
	// If Go's engine refuses the pattern, these readings are tried in order. The first is what JSON Schema specifies.
	// The second accepts what is common in schemas that were written for Java, such as \_ together with \p{L}. The
	// third is the legacy dialect.
	forGo := withGoEscapes(pattern)
	readings := []reading{{pattern, regexp2.ECMAScript | regexp2.Unicode}, {forGo, regexp2.RE2}, {pattern, regexp2.ECMAScript}}
	switch {
	case onlyJava:
		forGo = withGoEscapes(java)
		readings = []reading{{forGo, regexp2.RE2}}
	case literalInLegacy.MatchString(pattern):
		readings[2] = reading{withGoEscapes(java), regexp2.RE2}
	}
	linear, err := ParseLinear(forGo)
	if err == nil {
		return linearPattern{linear, pattern}, nil
	}
	if len(pattern) > maxPatternBytes {
		return nil, errors.New("the pattern is too long")
	}
	for _, r := range readings {
		var re *regexp2.Regexp
		if re, err = regexp2.Compile(r.text, r.dialect, regexp2.OptionMaxBacktrackingStackSize(maxBacktrackSlots)); err == nil {
			return backtrackingPattern{re, pattern, b}, nil
		}
	}
	return nil, err
}

type linearPattern struct {
	*Linear
	source string
}

func (p linearPattern) String() string { return p.source }

type unsupportedPattern struct {
	source string
	err    error
}

func (p unsupportedPattern) String() string { return p.source }

// MatchString aborts the validation with a panic, which Schema.validate turns into p.err.
func (p unsupportedPattern) MatchString(string) bool { panic(p) }

type backtrackingPattern struct {
	*regexp2.Regexp
	source string
	budget *budget
}

func (p backtrackingPattern) String() string { return p.source }

// MatchString aborts the validation with a panic if it runs out of CPU time or stack. It must not report a mismatch
// instead, because that would let the document pass "not" and "patternProperties".
func (p backtrackingPattern) MatchString(text string) bool {
	for { // the engine's timeout is in real time, so it can expire while CPU time is left
		p.MatchTimeout = p.budget.checkTime()
		switch matched, err := p.Regexp.MatchString(text); {
		case err == nil:
			return matched
		case errors.Is(err, regexp2.ErrBacktrackingStackLimit):
			panic(ErrTooComplex)
		}
	}
}
