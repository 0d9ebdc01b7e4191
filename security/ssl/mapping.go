package ssl

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"
)

// This file maps the subject of a client certificate to a principal name. Rules that were written
// for a Kafka broker must give the same names here, so the code reproduces the behavior of Java's
// regular expressions where Go's differs, and rejects the syntax that it cannot reproduce.

// rulePattern is the grammar of one rule of tls.principal_mapping_rules, as in Kafka's
// SslPrincipalMapper. Rules are separated by commas, and each is one of:
//
//	RULE:pattern/replacement/[LU]
//	DEFAULT
//
// A backslash escapes the next character, such as a slash. The capture groups are DEFAULT, the
// pattern, the replacement and the case suffix. The last alternative matches anything else, so that
// parseRule can report it.
const rulePattern = `(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?).*?|.*?`

var (
	ruleSplitter = regexp.MustCompile(`[\s\v]*(` + rulePattern + `)[\s\v]*(?:,|$)`)
	// doubledBackslash matches exactly two backslashes before a letter.
	doubledBackslash = regexp.MustCompile(`(?:^|[^\\])\\\\([A-Za-z])`)
	ruleParser       = regexp.MustCompile(`^(?:` + rulePattern + `)`)
)

// mapping turns a certificate's subject into a principal name, using the first
// rule whose pattern matches the whole subject.
type mapping []rule

type rule struct {
	pattern     *regexp.Regexp      // nil for DEFAULT, which keeps the subject unchanged
	whole       *regexp.Regexp      // pattern, anchored at both ends
	atEnd       *regexp.Regexp      // pattern, for an empty match at the end of the text
	replacement string              // in the syntax of Java's String.replaceAll
	changeCase  func(string) string // applies the suffix L or U
}

// errNoRule means that no rule matches a subject. Kafka closes such a
// connection too.
var errNoRule = errors.New("no rule of tls.principal_mapping_rules matches")

// parseMapping parses a comma-separated list of rules. An empty text means DEFAULT.
func parseMapping(text string) (mapping, error) {
	text = strings.TrimFunc(text, func(r rune) bool { return r <= ' ' })
	if text == "" {
		text = "DEFAULT"
	}
	var m mapping
	for _, found := range ruleSplitter.FindAllStringSubmatch(text, -1) {
		r, empty, err := parseRule(found[1])
		if err != nil {
			return nil, err
		}
		if !empty {
			m = append(m, r)
		}
	}
	if len(m) == 0 {
		return nil, errors.New("has no rule")
	}
	return m, nil
}

// parseRule parses one rule. empty is true if text is empty, as between two commas.
func parseRule(text string) (r rule, empty bool, err error) {
	found := ruleParser.FindStringSubmatch(text) // 1: DEFAULT, 2: pattern, 3: replacement, 4: case suffix
	if rest := text[len(found[0]):]; rest != "" {
		return r, false, fmt.Errorf("%q is not a valid rule (error at %q); write RULE:pattern/replacement/ with an optional L or U suffix, or DEFAULT", text, rest)
	}
	switch {
	case found[1] != "":
		return rule{changeCase: keepCase}, false, nil
	case text == "":
		return r, true, nil
	}
	r.replacement, r.changeCase = found[3], keepCase
	switch found[4] {
	case "L":
		r.changeCase = lower
	case "U":
		r.changeCase = upper
	}
	if doubled := doubledBackslash.FindStringSubmatch(found[2]); doubled != nil {
		return r, false, fmt.Errorf(`the pattern of %s has \\%[2]s, which matches a backslash and the letter %[2]s, and so can give a client another user's name; `+
			`only server.properties doubles backslashes, so write \%[2]s, or \x5c%[2]s for a real backslash`, text, doubled[1])
	}
	if hasJavaOnlyClass(found[2]) {
		return r, false, fmt.Errorf("the pattern of %q uses a nested character class or &&; this Java syntax is not supported", text)
	}
	if r.pattern, err = regexp.Compile(found[2]); err != nil {
		return r, false, fmt.Errorf("the pattern of %q is invalid: %s; Java's look-around, back references, possessive quantifiers and atomic groups are not supported",
			text, strings.TrimPrefix(err.Error(), "error parsing regexp: "))
	}
	// A pattern that compiles alone may fail to compile when it is embedded in these larger ones.
	if r.whole, err = regexp.Compile(`\A(?:` + found[2] + `)\z`); err == nil {
		r.atEnd, err = regexp.Compile(`\A(?s:.*)((?:` + found[2] + `)\z)`)
	}
	if err != nil {
		return r, false, fmt.Errorf(`the pattern of %q has a \Q without \E, or is nested too deeply`, text)
	}
	// The replacement is not validated here. Java checks it only when it is used,
	// so a rule that Kafka accepts and never applies must be accepted too.
	return r, false, nil
}

// hasJavaOnlyClass reports whether a pattern has a character class that Java and
// RE2 interpret differently: a union such as [a-c[x]], or an intersection such
// as [a-z&&[^b]].
func hasJavaOnlyClass(pattern string) bool {
	inClass := false
	for i := 0; i < len(pattern); i++ {
		rest := pattern[i:]
		switch {
		case !inClass && strings.HasPrefix(rest, `\Q`):
			quoted, _, _ := strings.Cut(rest, `\E`)
			i += len(quoted)
		case rest[0] == '\\':
			i++
		case !inClass:
			inClass = rest[0] == '['
		case rest[0] == '[' || strings.HasPrefix(rest, "&&"):
			return true
		case rest[0] == ']':
			inClass = false
		}
	}
	return false
}

func keepCase(s string) string { return s }

// lower and upper convert case as Java does, which can change a string's
// length. Each call creates a Caser, because a Caser is not safe for concurrent
// use.
func lower(s string) string { return cases.Lower(language.English).String(s) }
func upper(s string) string { return cases.Upper(language.English).String(s) }

// lineEnds are the characters that a dot matches in RE2 but not in Java. No legitimate subject
// contains them. For a subject that does, mapping.name skips all rules except DEFAULT.
const lineEnds = "\r\u0085\u2028\u2029"

// name returns the principal name for a certificate's subject, given as a distinguished name.
func (m mapping) name(subject string) (string, error) {
	for _, r := range m {
		switch {
		case r.pattern == nil:
			return subject, nil
		case strings.ContainsAny(subject, lineEnds):
			continue
		case r.whole.MatchString(subject):
			name, err := r.replaceAll(subject)
			if err != nil {
				return "", err
			}
			return r.changeCase(name), nil
		}
	}
	return "", errNoRule
}

// replaceAll behaves like Java's String.replaceAll. It replaces every match of
// the pattern. These matches can differ from the whole-string match that
// selected the rule.
func (r rule) replaceAll(text string) (string, error) {
	var b strings.Builder
	last := 0
	matches := r.pattern.FindAllStringSubmatchIndex(text, -1)
	for _, match := range matches {
		b.WriteString(text[last:match[0]])
		if err := r.expand(&b, text, match); err != nil {
			return "", err
		}
		last = match[1]
	}
	b.WriteString(text[last:])
	// After a match that reaches the end of the text, Java also tries an empty match there, but Go
	// does not. For example, Java replaces the pattern (.*) twice in "abc".
	if n := len(text); last == n && len(matches) > 0 && matches[len(matches)-1][0] < n {
		// match holds a start and an end index for each group. Group 1 of atEnd is the rule's
		// pattern, so match[2] == n means that the pattern matched the empty string at the end. The
		// pattern's own groups begin at match[4].
		if match := r.atEnd.FindStringSubmatchIndex(text); match != nil && match[2] == n {
			if err := r.expand(&b, text, append([]int{n, n}, match[4:]...)); err != nil {
				return "", err
			}
		}
	}
	return b.String(), nil
}

// expand writes the replacement for one match. It expands $1 and ${name}, and a
// backslash escapes the next character. A reference to a numbered group that does
// not exist is written literally, or is an error if the pattern has no groups.
func (r rule) expand(b *strings.Builder, text string, match []int) error {
	for rest := r.replacement; rest != ""; {
		switch {
		case rest[0] == '\\' && len(rest) > 1:
			b.WriteByte(rest[1])
			rest = rest[2:]
		case rest[0] == '\\':
			return r.errorf("trailing backslash")
		case rest[0] != '$':
			b.WriteByte(rest[0])
			rest = rest[1:]
		default:
			group, length, err := r.group(rest)
			switch {
			case err != nil:
				return err
			case group < 0: // a literal $
				b.WriteByte('$')
			case match[2*group] >= 0:
				b.WriteString(text[match[2*group]:match[2*group+1]])
			}
			rest = rest[length:]
		}
	}
	return nil
}

// group parses a group reference at the start of text. It returns the group's
// number, or -1 for a literal $, and the length of the reference.
func (r rule) group(text string) (number, length int, err error) {
	groups := r.pattern.NumSubexp()
	if strings.HasPrefix(text, "${") {
		name, _, closed := strings.Cut(text[2:], "}")
		if number = r.pattern.SubexpIndex(name); !closed || number < 0 {
			return 0, 0, r.errorf(fmt.Sprintf("there is no group %q", name))
		}
		return number, len(name) + 3, nil
	}
	digitsEnd := 1
	for digitsEnd < len(text) && '0' <= text[digitsEnd] && text[digitsEnd] <= '9' {
		digitsEnd++
	}
	if digitsEnd == 1 {
		return 0, 0, r.errorf("$ is not followed by a group number")
	}
	// Use the most digits that still name an existing group: with fewer than 12 groups, $12 means
	// group 1 followed by "2". length includes the $, and the loop leaves it one too high.
	for length = 2; length <= digitsEnd; length++ {
		n, err := strconv.Atoi(text[1:length])
		if err != nil || n > groups {
			break
		}
		number = n
	}
	if length--; length > 1 {
		return number, length, nil
	}
	// Even the first digit names no group.
	if groups == 0 {
		return 0, 0, r.errorf("there is no group " + text[1:2])
	}
	return -1, 1, nil
}

func (r rule) errorf(reason string) error {
	return fmt.Errorf("the replacement %q of tls.principal_mapping_rules: %s", r.replacement, reason)
}
