package payload

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
)

const (
	// maxDepth is how many levels of JSON can be folded.
	maxDepth = 24
	// The outline of a text may have minLines lines, and one more for every bytesPerLine bytes of the text. Lines
	// are limited because the markup of a line costs a page far more than its text does.
	minLines     = 200
	bytesPerLine = 16
)

const (
	whitespace = " \t\r\n"
	// delimiters end a number or a literal.
	delimiters = whitespace + ",]}"
)

// Token is the part of JSON's syntax that a span belongs to. It is empty for punctuation and for other text.
type Token string

// The tokens.
const (
	Name    Token = "name"
	String  Token = "string"
	Number  Token = "number"
	Literal Token = "literal" // true, false or null
	Note    Token = "note"    // not a part of the data
)

// Node is a line of JSON. If it opens an object or an array that has members, it also has their lines.
type Node struct {
	Line    []Span
	Members []Node
	// End is the line that closes the members. It is empty if the text is cut before that.
	End []Span
}

// isJSON reports whether data is JSON or, if it is cut, the start of an object or an array.
func isJSON(data []byte, cut bool) bool {
	if !cut {
		return json.Valid(data)
	}
	return isContainer(data) && errors.Is(json.NewDecoder(bytes.NewReader(data)).Decode(new(json.RawMessage)), io.ErrUnexpectedEOF)
}

// isContainer reports whether data begins like a JSON object or array.
func isContainer(data []byte) bool {
	data = bytes.TrimLeft(data, whitespace)
	return len(data) > 0 && (data[0] == '{' || data[0] == '[')
}

// outline splits a text that passes isJSON into lines. It copies each token, so numbers, escapes, the
// order of names and repeated names stay as they are. Members that are nested too deeply, or that
// come after too many lines, stay on one line of plain text.
func outline(text []byte, notes Notes) *Node {
	o := outliner{rest: text, size: len(text), notes: notes, linesLeft: minLines + len(text)/bytesPerLine}
	return new(o.member(0))
}

type outliner struct {
	rest      []byte
	size      int // of the whole text
	notes     Notes
	linesLeft int
}

// member reads a value, with the name before it and the comma after it.
func (o *outliner) member(depth int) (n Node) {
	o.linesLeft--
	if o.peek() == '"' {
		quoted := o.take(stringLength(o.rest))
		if o.peek() != ':' {
			return Node{Line: append(tokenSpans(quoted, String), o.punctuation(',')...)}
		}
		o.take(1)
		n.Line = append(tokenSpans(quoted, Name), Span{Text: ": "})
	}
	switch o.peek() {
	case '{':
		return o.container(n, '}', depth)
	case '[':
		return o.container(n, ']', depth)
	case '"':
		n.Line = append(n.Line, tokenSpans(o.take(stringLength(o.rest)), String)...)
	case 't', 'f', 'n':
		n.Line = append(n.Line, tokenSpans(o.take(wordLength(o.rest)), Literal)...)
	default:
		n.Line = append(n.Line, tokenSpans(o.take(wordLength(o.rest)), Number)...)
	}
	note := o.notes.at(o.size - len(o.rest))
	n.Line = append(n.Line, o.punctuation(',')...)
	n.Line = append(n.Line, note...)
	return n
}

// container adds the object or array that comes next to n.
func (o *outliner) container(n Node, closing byte, depth int) Node {
	n.Line = append(n.Line, Span{Text: string(o.take(1))})
	for o.peek() != closing && len(o.rest) > 0 {
		if depth < maxDepth && o.linesLeft > 0 {
			n.Members = append(n.Members, o.member(depth+1))
		} else {
			n.Members = append(n.Members, Node{Line: escape(o.take(membersLength(o.rest)))})
		}
	}
	end := append(o.punctuation(closing), o.punctuation(',')...)
	if n.Members == nil {
		n.Line = append(n.Line, end...)
	} else {
		n.End = end
	}
	return n
}

// peek skips whitespace and returns the next byte, or 0 at the end.
func (o *outliner) peek() byte {
	o.rest = bytes.TrimLeft(o.rest, whitespace)
	if len(o.rest) == 0 {
		return 0
	}
	return o.rest[0]
}

func (o *outliner) take(n int) []byte {
	taken := o.rest[:n]
	o.rest = o.rest[n:]
	return taken
}

// punctuation reads c if it comes next.
func (o *outliner) punctuation(c byte) []Span {
	if o.peek() != c {
		return nil
	}
	return []Span{{Text: string(o.take(1))}}
}

func tokenSpans(text []byte, token Token) []Span {
	spans := escape(text)
	for i := range spans {
		spans[i].Token = token
	}
	return spans
}

// stringLength returns the length of the string that text begins with, including its quotes.
func stringLength(text []byte) int {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(text)
}

func wordLength(text []byte) int {
	if i := bytes.IndexAny(text, delimiters); i >= 0 {
		return i
	}
	return len(text)
}

// membersLength returns the length of text up to the end of the object or array in which it begins.
func membersLength(text []byte) int {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i += stringLength(text[i:]) - 1
		case '{', '[':
			depth++
		case '}', ']':
			if depth == 0 {
				return i
			}
			depth--
		}
	}
	return len(text)
}
