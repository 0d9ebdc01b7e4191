package audit

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.uber.org/zap"
)

// maxText bounds each client-supplied string in a line, in bytes.
const maxText = 256

// clientText returns a log field for a client-supplied string.
func clientText(name, value string) zap.Field { return zap.String(name, sanitize(value)) }

// list returns a log field with the text of each item, or no field if there are none.
func list[T any](name string, items []T, format func(T) string) zap.Field {
	if len(items) == 0 {
		return zap.Skip()
	}
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = format(item)
	}
	return zap.Strings(name, texts)
}

// sanitize truncates a string and escapes unprintable characters, so that it
// can neither fill the disk nor forge log content.
func sanitize(s string) string {
	truncated := len(s) > maxText
	if truncated {
		s = s[:maxText]
		for len(s) > maxText-utf8.UTFMax {
			if r, size := utf8.DecodeLastRuneInString(s); r != utf8.RuneError || size > 1 {
				break
			}
			s = s[:len(s)-1] // drop a byte of a character that the cut has split
		}
	}
	var b strings.Builder
	for i, r := range s {
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], string(utf8.RuneError)):
			fmt.Fprintf(&b, `\x%02x`, s[i])
		case unicode.IsPrint(r):
			b.WriteRune(r)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	if truncated {
		b.WriteString("…")
	}
	return b.String()
}
