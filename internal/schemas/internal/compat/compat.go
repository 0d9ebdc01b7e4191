// Package compat has what the formats share to decide whether a reader's schema can read a writer's data.
package compat

import (
	"fmt"
	"strings"
)

// maxSteps and maxCompareDepth limit one comparison. Types can refer to each other, so a short
// schema can describe more paths than could ever be followed.
const (
	maxSteps        = 2_000_000
	maxCompareDepth = 1000
)

// ErrTooComplex is the result of a comparison whose budget is exhausted.
var ErrTooComplex = Conflictf("the schemas are too complex to compare; simplify them, or set the subject's compatibility to NONE")

// Budget counts the work of one comparison. Once it is exhausted, it stays so.
type Budget struct {
	steps, depth int
	Exhausted    bool
}

// Spend charges some steps, and reports whether the comparison may go on.
func (b *Budget) Spend(steps int) bool {
	b.steps += steps
	b.Exhausted = b.Exhausted || b.steps > maxSteps || b.depth > maxCompareDepth
	return !b.Exhausted
}

// Enter charges a step and a level of depth for a recursive call, and reports whether the comparison may go on. The
// caller must call Leave in either case.
func (b *Budget) Enter() bool { b.depth++; return b.Spend(1) }

// Leave ends the call that Enter has begun.
func (b *Budget) Leave() { b.depth-- }

// Conflict is why a reader cannot read a writer's data: either a reason, or a conflict within a field.
type Conflict struct {
	reason, field string
	Inner         *Conflict
}

// Conflictf returns a conflict with a formatted reason.
func Conflictf(format string, args ...any) *Conflict {
	return &Conflict{reason: fmt.Sprintf(format, args...)}
}

// In returns a conflict that says that c lies within a field. It returns nil if c is nil.
func (c *Conflict) In(field string) *Conflict {
	if c == nil {
		return nil
	}
	return &Conflict{field: field, Inner: c}
}

func (c *Conflict) Error() string {
	var path []string
	for ; c.Inner != nil; c = c.Inner {
		path = append(path, fmt.Sprintf("%.100s", c.field))
	}
	if path == nil {
		return c.reason
	}
	return fmt.Sprintf("field %.500s: %s", strings.ReplaceAll(strings.Join(path, "."), ".[", "["), c.reason)
}

// Verdicts remembers the results of comparing pairs of types, so that each pair is compared once.
//
// A pair that is still being compared is assumed to be compatible, which ends the recursion of recursive types. If that
// pair turns out to conflict, the pairs that were found compatible meanwhile may have relied on the wrong assumption.
// They are forgotten, and compared again when they are next needed.
type Verdicts[Pair comparable] struct {
	known map[Pair]*Conflict
	// assumed has the pairs that count as compatible, in the order in which their comparisons began.
	assumed []Pair
}

// Of returns the result for a pair, and calls compare unless that is known.
func (v *Verdicts[Pair]) Of(pair Pair, compare func() *Conflict) *Conflict {
	if found, ok := v.known[pair]; ok {
		return found
	}
	if v.known == nil {
		v.known = map[Pair]*Conflict{}
	}
	before := len(v.assumed)
	v.known[pair] = nil
	v.assumed = append(v.assumed, pair)
	found := compare()
	if found != nil {
		for _, dependent := range v.assumed[before:] {
			delete(v.known, dependent)
		}
		v.known[pair] = found
		v.assumed = v.assumed[:before]
	}
	return found
}

// SetOf returns names as a set.
func SetOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}
