package schemas

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// lexer splits JSON or Protobuf source code into tokens. It accepts any text, and does not allocate.
type lexer struct{ rest string }

// next returns the next token that is not a comment, or "" at the end.
func (l *lexer) next() string {
	for {
		if token := l.scan(); !isComment(token) {
			return token
		}
	}
}

func isComment(token string) bool { return len(token) > 1 && token[0] == '/' }

// scan returns a comment, a string with its quotes, a word or number, or one other byte.
func (l *lexer) scan() string {
	text := l.rest
	for text != "" && text[0] <= ' ' {
		text = text[1:]
	}
	n := tokenLength(text)
	l.rest = text[n:]
	return text[:n]
}

func tokenLength(text string) int {
	n := 1
	switch {
	case text == "":
	case text[0] == '"' || text[0] == '\'':
		for ; n < len(text) && text[n] != text[0]; n++ {
			if text[n] == '\\' {
				n++
			}
		}
		n++
	case isWordByte(text[0]):
		for n < len(text) && isWordByte(text[n]) {
			n++
		}
	case strings.HasPrefix(text, "//"):
		line, _, _ := strings.Cut(text, "\n")
		n = len(line)
	case strings.HasPrefix(text, "/*"):
		inside, _, _ := strings.Cut(text[2:], "*/")
		n = len(inside) + len("/**/")
	}
	return min(n, len(text))
}

func isWordByte(b byte) bool {
	return 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || '0' <= b && b <= '9' || b == '_' || b == '.' || b == '-' || b == '+'
}

// skip passes the rest of the value that begins with a token.
func (l *lexer) skip(token string) {
	for depth := 0; token != ""; token = l.next() {
		switch token {
		case "{", "[":
			depth++
		case "}", "]":
			depth--
		}
		if depth <= 0 {
			return
		}
	}
}

// items visits the first token of each item of an array that has been opened. visit must consume the item.
func (l *lexer) items(visit func(first string)) {
	for token := l.next(); token != "" && token != "]" && token != "}"; token = l.next() {
		if token != "," {
			visit(token)
		}
	}
}

// members is items for an object.
func (l *lexer) members(visit func(key, first string)) {
	l.items(func(key string) {
		l.next() // the colon
		visit(unquoted(key), l.next())
	})
}

// unquoted returns the value of a JSON string, and "" for any other token.
func unquoted(token string) string {
	if len(token) < 2 || token[0] != '"' {
		return ""
	}
	if !strings.Contains(token, `\`) {
		return token[1 : len(token)-1]
	}
	var value string
	_ = json.Unmarshal([]byte(token), &value) // an invalid string has no value
	return value
}

// withoutComments replaces comments with spaces, so that errors keep their lines. It leaves a
// comment without an end for the parser to refuse.
func withoutComments(text string) string {
	blanked, l := []byte(text), lexer{text}
	for token := l.scan(); token != ""; token = l.scan() {
		if !isComment(token) || token[1] == '*' && !strings.HasSuffix(token[2:], "*/") {
			continue
		}
		end := len(text) - len(l.rest)
		for i := end - len(token); i < end; i++ {
			if blanked[i] != '\n' {
				blanked[i] = ' '
			}
		}
	}
	return string(blanked)
}

// atLine adds to an error the line of the byte before an offset.
func atLine(text string, offset int64, err error) error {
	return fmt.Errorf("line %d: %w", 1+strings.Count(text[:max(offset-1, 0)], "\n"), err)
}

// compactSchema is compactJSON with the line of a syntax error.
func compactSchema(text string) ([]byte, error) {
	compact, err := compactJSON([]byte(text))
	if errors.As(err, new(*json.SyntaxError)) { // which has no offset
		if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); ok {
			return nil, atLine(text, syntax.Offset, err)
		}
	}
	return compact, err
}
