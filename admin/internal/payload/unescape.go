package payload

import (
	"bytes"
	"encoding/hex"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// UnescapeJSON replaces JSON's escapes in any text, and keeps other backslashes. The result is
// shorter than the text unless it is the same.
func UnescapeJSON(text []byte) []byte { return unescape(text, func(rune) bool { return true }) }

// Legible returns the same JSON with visible characters in the place of their escapes, and any other
// data unchanged. cut says that data is only the start of a field.
func Legible(data []byte, cut bool) []byte {
	if bytes.IndexByte(data, '\\') < 0 || !isJSON(wholeRunes(data, cut), cut) {
		return data
	}
	return unescape(data, func(r rune) bool { return r >= ' ' && r != '"' && r != '\\' && isVisible(r) })
}

// unescape replaces the escapes of the wanted characters.
func unescape(text []byte, wanted func(rune) bool) []byte {
	var plain []byte
	for {
		before, after, found := bytes.Cut(text, []byte{'\\'})
		if !found && plain == nil {
			return text
		}
		plain = append(plain, before...)
		if !found {
			return plain
		}
		r, size := escaped(after)
		if wanted(r) {
			plain = utf8.AppendRune(plain, r)
		} else {
			plain = append(append(plain, '\\'), after[:size]...)
		}
		text = after[size:]
	}
}

// escaped reads what follows a backslash.
func escaped(text []byte) (r rune, size int) {
	if len(text) > 0 {
		if i := strings.IndexByte(`"\/bfnrt`, text[0]); i >= 0 {
			return rune("\"\\/\b\f\n\r\t"[i]), 1
		}
	}
	first, ok := codeUnit(text)
	if !ok {
		return '\\', 0
	}
	if rest, more := bytes.CutPrefix(text[len("u0000"):], []byte{'\\'}); more {
		if second, _ := codeUnit(rest); utf16.DecodeRune(first, second) != utf8.RuneError {
			return utf16.DecodeRune(first, second), len(`u0000\u0000`)
		}
	}
	return first, len("u0000")
}

func codeUnit(text []byte) (rune, bool) {
	var unit [2]byte
	if len(text) < len("u0000") || text[0] != 'u' {
		return 0, false
	}
	if _, err := hex.Decode(unit[:], text[1:len("u0000")]); err != nil {
		return 0, false
	}
	return rune(unit[0])<<8 | rune(unit[1]), true
}
