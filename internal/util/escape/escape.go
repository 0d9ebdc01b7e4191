// Package escape makes text that clients chose safe to show on a terminal, on a page or
// in a metric label.
package escape

import (
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Text replaces control characters, invisible characters and invalid UTF-8 with Go's
// escapes, such as \n, \u202e and \xff. It changes nothing else, so applying it twice
// is harmless.
func Text(s string) string {
	if printable(s) {
		return s
	}
	var b strings.Builder
	for s != "" {
		_, size := utf8.DecodeRuneInString(s)
		char := s[:size]
		if !printable(char) {
			char = strings.Trim(strconv.Quote(char), `"`)
		}
		b.WriteString(char)
		s = s[size:]
	}
	return b.String()
}

// Unique is like [Text], but never returns the same result for different names, as the
// labels that identify a series require. It quotes a name that needs escapes, and a name
// that could be mistaken for such a quoted one.
func Unique(name string) string {
	looksQuoted := strings.HasPrefix(name, `"`) && strings.Contains(name, `\`)
	if printable(name) && !looksQuoted {
		return name
	}
	return strconv.Quote(name)
}

func printable(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !strconv.IsPrint(r) })
}

// Error returns an error that wraps err and whose message is escaped with [Text]. The only
// line breaks that remain are those that [errors.Join] put between errors. It returns err itself if
// there is nothing to escape.
func Error(err error) error {
	if err == nil || printable(err.Error()) {
		return err
	}
	return escaped{err}
}

type escaped struct{ err error }

func (e escaped) Error() string { return message(e.err) }

func (e escaped) Unwrap() error { return e.err }

func message(err error) string {
	text := err.Error()
	switch err := err.(type) {
	case escaped:
		return text
	case interface{ Unwrap() []error }:
		if joined := errors.Join(err.Unwrap()...); joined != nil && joined.Error() == text {
			var parts []error
			for _, part := range err.Unwrap() {
				parts = append(parts, Error(part))
			}
			return errors.Join(parts...).Error()
		}
	case interface{ Unwrap() error }:
		if inner := err.Unwrap(); inner != nil {
			if before, after, found := strings.Cut(text, inner.Error()); found {
				return Text(before) + message(inner) + Text(after)
			}
		}
	}
	return Text(text)
}
