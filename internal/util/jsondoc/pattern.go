package jsondoc

import (
	"errors"
	"regexp"

	"github.com/dlclark/regexp2/v2"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// Limits on patterns that need backtracking. With the format regex, a document supplies the pattern.
const (
	maxPatternBytes   = 32 << 10
	maxBacktrackSlots = 4 << 20
)

// escapes matches an escaped backslash, or a \u escape that is not half of a surrogate pair.
var escapes = regexp.MustCompile(`\\\\|\\u(?:[0-9a-cA-CefEF][[:xdigit:]]|[dD][0-7])[[:xdigit:]]{2}`)

// dialects are tried in order. The first is what JSON Schema specifies. The second accepts what
// is common in schemas that were written for Java, such as \_ together with \p{L}.
var dialects = []regexp2.RegexOptions{regexp2.ECMAScript | regexp2.Unicode, regexp2.RE2, regexp2.ECMAScript}

// compilePattern prefers Go's engine, which takes linear time.
func (b *budget) compilePattern(pattern string) (jsonschema.Regexp, error) {
	linear, err := regexp.Compile(escapes.ReplaceAllStringFunc(pattern, func(escape string) string {
		if escape == `\\` {
			return escape
		}
		return `\x{` + escape[2:] + `}`
	}))
	if err == nil {
		return linearPattern{linear, pattern}, nil
	}
	if len(pattern) > maxPatternBytes {
		return nil, errors.New("the pattern is too long")
	}
	for _, dialect := range dialects {
		var re *regexp2.Regexp
		if re, err = regexp2.Compile(pattern, dialect, regexp2.OptionMaxBacktrackingStackSize(maxBacktrackSlots)); err == nil {
			return backtrackingPattern{re, b}, nil
		}
	}
	return nil, err
}

type linearPattern struct {
	*regexp.Regexp
	source string
}

func (p linearPattern) String() string { return p.source }

type backtrackingPattern struct {
	*regexp2.Regexp
	budget *budget
}

// MatchString ends the validation if it cannot decide. To report a mismatch would let the
// document pass "not" and "patternProperties".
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
