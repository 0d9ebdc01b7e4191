package schemas

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// Content is all that the author of a schema has written, apart from layout and comments. Layout is white space and, in
// JSON, the order of keys and the escapes in strings. Content works on tokens, and knows nothing of what a schema
// means. So it cannot mistake any attribute or notation for irrelevant.
type Content struct{ lines []contentLine }

type contentLine struct {
	depth int
	text  string
}

// ContentOf returns the content of a text, which need not be a valid schema.
func ContentOf(format sr.SchemaType, text string) (c Content) {
	l := &syntax.Lexer{Rest: text}
	if format != sr.TypeProtobuf && json.Valid([]byte(syntax.WithoutComments(text))) { // which also bounds the nesting
		c.addJSON(readSorted(l, l.Next()), 0, "")
	} else {
		c.addStatements(l)
	}
	return c
}

// String returns the content in one fixed layout.
func (c Content) String() string {
	const maxIndentBytes = 4 << 20 // the indentation grows with the product of size and depth
	var text strings.Builder
	for _, line := range c.lines {
		fmt.Fprintf(&text, "%*s%s\n", min(2*line.depth, maxIndentBytes/len(c.lines)), "", line.text)
	}
	return text.String()
}

// Distance is 0 for equal contents, and grows with the number of lines that only one of them has.
func (c Content) Distance(other Content) int {
	if slices.Equal(c.lines, other.lines) {
		return 0
	}
	surplus := map[contentLine]int{}
	count := func(lines []contentLine, step int) {
		for _, line := range lines {
			line.text = strings.TrimSuffix(line.text, ",")
			surplus[line] += step
		}
	}
	count(c.lines, 1)
	count(other.lines, -1)
	distance := 1
	for _, n := range surplus {
		distance += max(n, -n)
	}
	return distance
}

func (c Content) digest() syntax.Digest {
	sum := sha256.New()
	for _, line := range c.lines {
		fmt.Fprintf(sum, "%d:%s", len(line.text), line.text)
	}
	return syntax.Digest(sum.Sum(nil))
}

func (c *Content) add(depth int, text string) {
	if text != "" {
		c.lines = append(c.lines, contentLine{depth, text})
	}
}

// sortedValue is a JSON value as tokens, with the members of objects sorted. It keeps repeated keys.
type sortedValue struct {
	key, first string
	members    []sortedValue
}

// leadingKeys come before all others, the highest first, because they say what an object describes.
var leadingKeys = map[string]int{`"name"`: 3, `"namespace"`: 2, `"type"`: 1}

func readSorted(l *syntax.Lexer, first string) sortedValue {
	v := sortedValue{first: withFixedEscapes(first)}
	switch first {
	case "[":
		l.Items(func(first string) { v.members = append(v.members, readSorted(l, first)) })
	case "{":
		l.Items(func(key string) {
			l.Next() // the colon
			member := readSorted(l, l.Next())
			member.key = withFixedEscapes(key)
			v.members = append(v.members, member)
		})
		slices.SortStableFunc(v.members, func(a, b sortedValue) int {
			return cmp.Or(cmp.Compare(leadingKeys[b.key], leadingKeys[a.key]), strings.Compare(a.key, b.key))
		})
	}
	return v
}

// withFixedEscapes gives equal JSON strings the same spelling. It does not change a string that may contain half of a
// surrogate pair: decoding turns every such half into U+FFFD, which would make different strings equal.
func withFixedEscapes(token string) string {
	value := syntax.Unquoted(token)
	if value == "" || strings.ContainsRune(value, utf8.RuneError) {
		return token
	}
	return strconv.Quote(value)
}

var closingBrackets = map[string]string{"{": "}", "[": "]"}

// addJSON adds the lines of a value. comma follows the last of them.
func (c *Content) addJSON(v sortedValue, depth int, comma string) {
	start, end := v.first, closingBrackets[v.first]+comma
	if v.key != "" {
		start = v.key + ": " + start
	}
	if v.members == nil {
		c.add(depth, start+end)
		return
	}
	c.add(depth, start)
	last := len(v.members) - 1
	for _, member := range v.members[:last] {
		c.addJSON(member, depth+1, ",")
	}
	c.addJSON(v.members[last], depth+1, "")
	c.add(depth, end)
}

// addStatements gives each of Protobuf's statements a line, which includes its options in brackets.
func (c *Content) addStatements(l *syntax.Lexer) {
	var statement []string
	var depth, inOptions int
	endLine := func() {
		c.add(depth, joinTokens(statement))
		statement = statement[:0]
	}
	for token := l.Next(); token != ""; token = l.Next() {
		if token == "}" && inOptions == 0 {
			endLine()
			depth = max(depth-1, 0)
		}
		statement = append(statement, token)
		switch {
		case token == "[":
			inOptions++
		case token == "]" && inOptions > 0:
			inOptions--
		case inOptions > 0:
		case token == "{":
			endLine()
			depth++
		case token == ";", token == "}":
			endLine()
		}
	}
	endLine()
}

func joinTokens(tokens []string) string {
	var text strings.Builder
	for i, token := range tokens {
		spaced := i > 0 && !strings.Contains("([{<", tokens[i-1]) && !strings.Contains(")]}<>,:;", token)
		if spaced && utf8.RuneStart(token[0]) { // outside of strings, the lexer splits a character into its bytes
			text.WriteByte(' ')
		}
		text.WriteString(token)
	}
	return text.String()
}

// FixLineEnds converts all line ends to LF if a comment would otherwise hide the lines after it.
// Parsers, including those of the registry's clients, do not end a comment at a CR.
func FixLineEnds(text string) string {
	if !strings.Contains(text, "\r") {
		return text
	}
	l := syntax.Lexer{Rest: text}
	for token := l.Scan(); token != ""; token = l.Scan() {
		if strings.HasPrefix(token, "//") && strings.Contains(strings.TrimSpace(token), "\r") {
			return string(smallfile.WithLF([]byte(text)))
		}
	}
	return text
}
