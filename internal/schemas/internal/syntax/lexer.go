package syntax

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
)

// Lexer splits JSON or Protobuf source code into tokens. It accepts any text, and does not allocate.
type Lexer struct{ Rest string }

// Next returns the next token that is not a comment, or "" at the end.
func (l *Lexer) Next() string {
	for {
		if token := l.Scan(); !isComment(token) {
			return token
		}
	}
}

func isComment(token string) bool { return len(token) > 1 && token[0] == '/' }

// Scan returns a comment, a string with its quotes, a word or number, or one other byte.
func (l *Lexer) Scan() string {
	text := l.Rest
	for text != "" && text[0] <= ' ' {
		text = text[1:]
	}
	n := tokenLength(text)
	l.Rest = text[n:]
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

// Skip consumes the rest of a value whose first token has been read.
func (l *Lexer) Skip(token string) {
	for depth := 0; token != ""; token = l.Next() {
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

// Items visits the first token of each item of an array that has been opened. visit must consume the item.
func (l *Lexer) Items(visit func(first string)) {
	for token := l.Next(); token != "" && token != "]" && token != "}"; token = l.Next() {
		if token != "," {
			visit(token)
		}
	}
}

// Members is like Items for an object. It passes each key, and the first token of its value.
func (l *Lexer) Members(visit func(key, first string)) {
	l.Items(func(key string) {
		l.Next() // the colon
		visit(Unquoted(key), l.Next())
	})
}

// Unquoted returns the value of a JSON string, and "" for any other token.
func Unquoted(token string) string {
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

// WithoutComments replaces comments with spaces, so that errors keep their lines. It leaves a
// comment without an end for the parser to refuse.
func WithoutComments(text string) string {
	blanked, l := []byte(text), Lexer{Rest: text}
	for token := l.Scan(); token != ""; token = l.Scan() {
		if !isComment(token) || token[1] == '*' && !strings.HasSuffix(token[2:], "*/") {
			continue
		}
		end := len(text) - len(l.Rest)
		for i := end - len(token); i < end; i++ {
			if blanked[i] != '\n' {
				blanked[i] = ' '
			}
		}
	}
	return string(blanked)
}

// AtLine adds to an error the line of the byte before an offset.
func AtLine(text string, offset int64, err error) error {
	return fmt.Errorf("line %d: %w", 1+strings.Count(text[:max(offset-1, 0)], "\n"), err)
}

// CompactSchema is CompactJSON with the line of a syntax error.
func CompactSchema(text string) ([]byte, error) {
	compact, err := CompactJSON([]byte(text))
	if errors.As(err, new(*json.SyntaxError)) { // which has no offset
		if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); ok {
			return nil, AtLine(text, syntax.Offset, err)
		}
	}
	return compact, err
}

// CompactJSON returns a JSON text without white space.
func CompactJSON(text []byte) ([]byte, error) {
	var out bytes.Buffer
	switch {
	case len(text) > codec.MaxOutput:
		return nil, codec.ErrTooLarge
	case !utf8.Valid(text):
		return nil, codec.ErrNotUTF8
	}
	if err := json.Compact(&out, text); err != nil {
		return nil, fmt.Errorf("not JSON: %w", err)
	}
	return out.Bytes(), nil
}
