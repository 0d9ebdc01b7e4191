package catalog

import "strings"

// wildcard stands for one or more characters in a pattern.
const wildcard = "*"

// pattern is a name with one wildcard.
type pattern struct{ prefix, suffix string }

// parsePattern returns false unless text has exactly one wildcard.
func parsePattern(text string) (pattern, bool) {
	prefix, suffix, found := strings.Cut(text, wildcard)
	return pattern{prefix, suffix}, found && !strings.Contains(suffix, wildcard)
}

// match returns the part of a name that the wildcard stands for.
func (p pattern) match(name string) (part string, ok bool) {
	rest, hasPrefix := strings.CutPrefix(name, p.prefix)
	part, hasSuffix := strings.CutSuffix(rest, p.suffix)
	return part, hasPrefix && hasSuffix && part != ""
}

// fill is the inverse of match.
func (p pattern) fill(part string) string { return p.prefix + part + p.suffix }

// overlap returns a name that both patterns match, if there is one.
func (p pattern) overlap(q pattern) (example string, ok bool) {
	example = pattern{longer(p.prefix, q.prefix), longer(p.suffix, q.suffix)}.fill("x")
	_, inP := p.match(example)
	_, inQ := q.match(example)
	return example, inP && inQ
}

func longer(a, b string) string {
	if len(a) > len(b) {
		return a
	}
	return b
}
