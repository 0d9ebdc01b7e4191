// Package payload turns the bytes of keys, values and headers into text for people to read.
// The result is plain text, and is at most a small multiple of the input in size.
package payload

import (
	"bytes"
	"encoding/hex"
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
	// Auto is Hex unless the data is UTF-8 without binary control characters. Otherwise, it is JSON for
	// an object or an array, and Text for everything else.
	Auto Format = "auto"
	Text Format = "text"
	// JSON outlines valid JSON, and is Text for everything else.
	JSON Format = "json"
	Hex  Format = "hex"
)

// Span is a piece of the rendered text.
type Span struct {
	Text string
	// Escape marks escapes such as \x00 and \u202e, so that a page can set them apart from
	// the same characters in the data.
	Escape bool
	Token  Token
}

// Rendered is the readable form of some bytes.
type Rendered struct {
	// Format is the one that was applied. It is never Auto.
	Format Format
	// The format JSON has an Outline, and the others have Spans.
	Spans   []Span
	Outline *Node
}

// Render returns data in a format. cut says that data is only the start of a field.
func Render(data []byte, cut bool, format Format) Rendered {
	return RenderWithNotes(data, cut, format, nil)
}

// Notes explain numbers in JSON. The key is the offset after the number.
type Notes map[int]string

func (n Notes) at(offset int) []Span {
	if n[offset] == "" {
		return nil
	}
	return []Span{{Text: n[offset], Token: Note}}
}

// RenderWithNotes is Render with each note at the end of its number's line.
func RenderWithNotes(data []byte, cut bool, format Format, notes Notes) Rendered {
	text := wholeRunes(data, cut)
	switch {
	case HexOrText(data, cut, format) == Hex:
		return Rendered{Format: Hex, Spans: []Span{{Text: hexText(data)}}}
	case (format == JSON || format == Auto && isContainer(text)) && isJSON(text, cut):
		return Rendered{Format: JSON, Outline: outline(text, notes)}
	}
	return Rendered{Format: Text, Spans: append(escape(text), notes.at(len(text))...)}
}

// Preview returns the first bytes of data as Hex or Text, for a single line. An ellipsis follows if there are more.
func Preview(data []byte, cut bool, format Format, limit int) Rendered {
	start := data[:min(len(data), limit)]
	more := cut || len(start) < len(data)
	var preview Rendered
	if HexOrText(data, cut, format) == Hex {
		preview = Rendered{Format: Hex, Spans: []Span{{Text: fmt.Sprintf("% x", start)}}}
	} else {
		preview = Render(start, more, Text)
	}
	if more {
		preview.Spans = append(preview.Spans, Span{Text: "…"})
	}
	return preview
}

// HexOrText returns the format that applies to data if JSON is not outlined.
func HexOrText(data []byte, cut bool, format Format) Format {
	if format == Hex || format == Auto && isBinary(wholeRunes(data, cut)) {
		return Hex
	}
	return Text
}

// isBinary reports whether data is not UTF-8, or has control characters that are unusual in text.
func isBinary(data []byte) bool {
	return !utf8.Valid(data) || bytes.ContainsFunc(data, func(r rune) bool {
		return r < ' ' && r != '\n' && r != '\r' && r != '\t' && r != '\x1b'
	})
}

// wholeRunes drops the character that a cut has split.
func wholeRunes(data []byte, cut bool) []byte {
	if !cut {
		return data
	}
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

// escape replaces invalid UTF-8 and the characters that are invisible or change the text
// direction. It keeps newlines and tabs.
func escape(data []byte) (spans []Span) {
	var (
		run     []byte
		escapes bool
	)
	flush := func() {
		if len(run) > 0 {
			spans, run = append(spans, Span{Text: string(run), Escape: escapes}), run[:0]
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
