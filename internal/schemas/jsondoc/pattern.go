package jsondoc

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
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

// compilePattern compiles a pattern of a schema. It fails only if the pattern is malformed or too long.
//
// JSON Schema specifies ECMAScript's patterns, but many schemas were written for validators in Java or Go. A pattern
// ends in the first of these steps that accepts it:
//
//  1. compileAsMeant gives it the meaning that it has in ECMAScript or Java.
//  2. If only Go can parse it, as with the flag (?U), it gets Go's meaning.
//  3. If it is well formed, but uses a feature that the gateway does not support, it becomes an unsupportedPattern. That
//     fails only the documents that it is applied to. Other documents stay valid, and a gateway that is configured with
//     such a schema still starts.
func (b *budget) compilePattern(pattern string) (jsonschema.Regexp, error) {
	re, err := b.compileAsMeant(pattern)
	if err == nil || len(pattern) > maxPatternBytes {
		return re, err
	}
	misreadByGo := strings.Contains(pattern, `\b{g`) // Go would read Java's \b{g} as a word boundary and literal text
	if linear, err := ParseLinear(withGoEscapes(pattern)); err == nil && !misreadByGo {
		return linearPattern{linear, pattern}, nil
	}
	if isWellFormed(pattern) {
		return unsupportedPattern{pattern, fmt.Errorf("%w: pattern '%.200s': %.200s", ErrInvalidSchema, pattern, err.Error())}, nil
	}
	return nil, err
}

// The dialects of the backtracking engine.
const (
	// standardDialect is what JSON Schema specifies.
	standardDialect = regexp2.ECMAScript | regexp2.Unicode
	// lenientDialect accepts what is common in schemas that were written for Java, such as \_ together with \p{L}.
	lenientDialect = regexp2.RE2
	legacyDialect  = regexp2.ECMAScript
)

// isWellFormed reports whether any dialect can parse a pattern, whatever it then means there.
func isWellFormed(pattern string) bool {
	return slices.ContainsFunc([]regexp2.RegexOptions{standardDialect, lenientDialect, legacyDialect}, func(dialect regexp2.RegexOptions) bool {
		_, err := regexp2.Compile(pattern, dialect)
		return err == nil
	})
}

// compileAsMeant compiles a pattern in the dialect that its author is likely to have meant. It prefers Go's engine,
// which takes linear time, and falls back on the backtracking engine.
func (b *budget) compileAsMeant(pattern string) (jsonschema.Regexp, error) {
	java, onlyJava, err := fromJava(pattern)
	if err != nil {
		return nil, err
	}
	forGo := pattern
	if onlyJava {
		forGo = java
	}
	if linear, err := ParseLinear(withGoEscapes(forGo)); err == nil {
		return linearPattern{linear, pattern}, nil
	}
	if len(pattern) > maxPatternBytes {
		return nil, errors.New("the pattern is too long")
	}
	for _, a := range backtrackingAttempts(pattern, java, onlyJava) {
		var re *regexp2.Regexp
		re, err = regexp2.Compile(a.text, a.dialect, regexp2.OptionMaxBacktrackingStackSize(maxBacktrackSlots))
		if err == nil {
			return backtrackingPattern{re, pattern, b}, nil
		}
	}
	return nil, err
}

// attempt is a text for the backtracking engine, with the dialect in which to compile it.
type attempt struct {
	text    string
	dialect regexp2.RegexOptions
}

// backtrackingAttempts returns the ways to compile a pattern, the preferred one first. java and onlyJava are the
// results of fromJava.
func backtrackingAttempts(pattern, java string, onlyJava bool) []attempt {
	asJava := attempt{withGoEscapes(java), lenientDialect}
	if onlyJava {
		return []attempt{asJava}
	}
	last := attempt{pattern, legacyDialect}
	if literalInLegacy.MatchString(pattern) {
		last = asJava
	}
	return []attempt{{pattern, standardDialect}, {withGoEscapes(pattern), lenientDialect}, last}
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
