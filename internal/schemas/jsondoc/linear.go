package jsondoc

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"sync"
)

const (
	// maxLinearBytes limits what one pattern compiles to.
	maxLinearBytes = 16 << 20
	// maxOnePassBytes limits the tables of Go's one-pass matcher, which copies a class for each repetition.
	// For ^[\p{L}\p{N}]{1,255}$ they take 5 MiB.
	maxOnePassBytes = 128 << 10
	// The memory of the parts of a pattern in bytes. A class is one like \p{L}.
	patternBytes, instructionBytes, runeBytes, classBytes = 1 << 10, 80, 8, 8 << 10
)

var errLargePattern = fmt.Errorf("the pattern would take more than %d MiB to compile", maxLinearBytes>>20)

// Linear is a pattern for Go's engine, which takes linear time. It is compiled when it is first
// applied, and is safe for concurrent use.
type Linear struct {
	// Size estimates its memory in bytes, once it is compiled.
	Size     int
	compiled func() *regexp.Regexp
}

// ParseLinear parses a pattern in Go's syntax, and estimates its memory. It fails if that exceeds maxLinearBytes.
func ParseLinear(pattern string) (*Linear, error) {
	if classes := strings.Count(pattern, `\p`) + strings.Count(pattern, `\P`); classes > maxLinearBytes/classBytes {
		return nil, errLargePattern // parsing alone would exceed the limit
	}
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil, err
	}
	var p program
	p.add(tree, 1)
	size := patternBytes + p.instructions*instructionBytes + p.runes*runeBytes
	tables := p.instructions*instructionBytes + (1+p.choices)*p.repeatedRunes*runeBytes
	if tables <= maxOnePassBytes {
		size += tables
	} else {
		// The one-pass tables would be too large. Go builds them only for a program that begins with ^, so an empty
		// group in front turns them off.
		pattern = "()" + pattern
		if _, err := syntax.Parse(pattern, syntax.Perl); err != nil {
			return nil, err // the added group has taken the pattern beyond Go's limits
		}
	}
	if size > maxLinearBytes {
		return nil, errLargePattern
	}
	return &Linear{int(size), sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })}, nil
}

// MatchString reports whether the text contains a match.
func (l *Linear) MatchString(text string) bool { return l.compiled().MatchString(text) }

// program counts the parts that a pattern compiles to. choices counts the points at which a match can branch. runes
// counts each literal or class once, and repeatedRunes counts it once for each repetition.
type program struct{ instructions, choices, runes, repeatedRunes int64 }

// add counts re, which the enclosing repetitions expand the given number of times. For the a in (a{3}){5}, times is 15.
func (p *program) add(re *syntax.Regexp, times int64) {
	runes, instructions := int64(len(re.Rune)), int64(1)
	switch re.Op {
	case syntax.OpLiteral:
		instructions = runes
	case syntax.OpCapture:
		instructions = 2
	case syntax.OpRepeat:
		times *= int64(max(re.Min, re.Max, 1))
		p.choices++
	case syntax.OpAlternate, syntax.OpQuest, syntax.OpStar, syntax.OpPlus:
		instructions = int64(len(re.Sub))
		p.choices += instructions
	}
	p.instructions += times * instructions
	p.runes += runes
	p.repeatedRunes += times * runes
	for _, sub := range re.Sub {
		p.add(sub, times)
	}
}
