// Package payload turns the bytes of keys, values and headers into text for people to read.
// The result is plain text, and is at most a small multiple of the input in size.
package payload

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Format is a way to show bytes.
type Format string

// The formats.
const (
	// Auto is Text for UTF-8 without binary control characters, and Hex for everything else.
	Auto Format = "auto"
	Text Format = "text"
	// JSON indents valid JSON, and is Text for everything else.
	JSON Format = "json"
	Hex  Format = "hex"
)

// Span is a piece of the rendered text.
type Span struct {
	Text string
	// Escape marks escapes such as \x00 and \u202e, so that a page can set them apart from
	// the same characters in the data.
	Escape bool
}

// Rendered is the readable form of some bytes.
type Rendered struct {
	// Format is the one that was applied. It is never Auto.
	Format Format
	Spans  []Span
}

// Render returns data in a format. cut says that data is only the start of a field.
func Render(data []byte, cut bool, format Format) Rendered {
	text := data
	if cut {
		text = trimPartialRune(data)
	}
	switch {
	case format == Hex, format == Auto && isBinary(text):
		return Rendered{Hex, []Span{{Text: hexText(data)}}}
	case format == JSON && !cut:
		if indented, ok := indent(data); ok {
			return Rendered{JSON, escape(indented)}
		}
	}
	return Rendered{Text, escape(text)}
}

// isBinary reports whether data is not UTF-8, or has control characters that are unusual in text.
func isBinary(data []byte) bool {
	return !utf8.Valid(data) || bytes.ContainsFunc(data, func(r rune) bool {
		return r < ' ' && r != '\n' && r != '\r' && r != '\t' && r != '\x1b'
	})
}

func trimPartialRune(data []byte) []byte {
	for i := len(data) - 1; i >= 0 && i > len(data)-utf8.UTFMax; i-- {
		if utf8.RuneStart(data[i]) {
			if !utf8.FullRune(data[i:]) {
				return data[:i]
			}
			break
		}
	}
	return data
}

// hexText returns one line for a short field, and the layout of hexdump -C for a long one.
func hexText(data []byte) string {
	if len(data) <= 16 {
		return fmt.Sprintf("% x", data)
	}
	return strings.TrimSuffix(hex.Dump(data), "\n")
}

// indent keeps numbers, key order and repeated keys as they are. It refuses deep nesting,
// whose indentation grows with the square of the input.
func indent(data []byte) ([]byte, bool) {
	const width = 2
	var (
		depth, added    int
		quoted, escaped bool
	)
	for _, c := range data {
		switch {
		case escaped:
			escaped = false
		case quoted:
			quoted, escaped = c != '"', c == '\\'
		case c == '"':
			quoted = true
		case c == '{' || c == '[':
			depth++
			added += width * depth
		case c == '}' || c == ']':
			depth--
			added += width * depth
		case c == ',':
			added += width * depth
		}
	}
	var out bytes.Buffer
	if added > 8*len(data) || !json.Valid(data) || json.Indent(&out, bytes.TrimSpace(data), "", strings.Repeat(" ", width)) != nil {
		return nil, false
	}
	return out.Bytes(), true
}

// escape replaces invalid UTF-8 and the characters that are invisible or change the text
// direction. It keeps newlines and tabs.
func escape(data []byte) (spans []Span) {
	var (
		run     []byte
		escapes bool
	)
	flush := func() {
		if len(run) > 0 {
			spans, run = append(spans, Span{string(run), escapes}), run[:0]
		}
	}
	for len(data) > 0 {
		r, size := utf8.DecodeRune(data)
		char := data[:size]
		data = data[size:]
		hidden := r == utf8.RuneError && size == 1 || !isVisible(r)
		if hidden != escapes {
			flush()
			escapes = hidden
		}
		if hidden {
			quoted := strconv.QuoteToASCII(string(char))
			run = append(run, quoted[1:len(quoted)-1]...)
		} else {
			run = append(run, char...)
		}
	}
	flush()
	return spans
}

func isVisible(r rune) bool {
	return r == '\n' || r == '\t' || strconv.IsPrint(r) && !unicode.Is(unicode.Other_Default_Ignorable_Code_Point, r)
}
