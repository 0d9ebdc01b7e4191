package smallfile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
)

// This file has the rules for white space in a file that holds a secret. The line end that editors add is never part
// of the secret. Spaces can be part of a password and of the gateways' secret, but not of a token.

var (
	errNotOneLine = errors.New("must contain exactly one line")
	errNotAToken  = errors.New("must contain a token, and nothing else")
)

// Line returns the only line of a text, with any spaces in it. Blank lines may follow.
func Line(text []byte) (string, error) {
	line, rest, _ := strings.Cut(string(WithLF(text)), "\n")
	if line == "" || strings.TrimSpace(rest) != "" {
		return "", errNotOneLine
	}
	return line, nil
}

// Whole returns a secret that may have several lines. It removes only the final line ends.
func Whole(text []byte) []byte { return bytes.TrimRight(text, "\r\n") }

// ReadToken returns the only word of a file. Its errors are like those of [Read].
func ReadToken(path string) (string, error) {
	text, err := ReadText(path, MaxSize)
	if err != nil {
		return "", err
	}
	words := strings.Fields(string(text))
	if len(words) != 1 {
		return "", errNotAToken
	}
	return words[0], nil
}

// Blanks are the invisible characters that editors and copying leave at the end of a file.
const Blanks = " \t\r\n"

// TrailingBlanks describes what follows the text of a secret, apart from one line end, as in
// `trailing spaces (" \n")`. It returns "" if nothing does.
func TrailingBlanks(content []byte) string {
	tail := content[len(bytes.TrimRight(content, Blanks)):]
	first, rest, _ := bytes.Cut(WithLF(tail), []byte("\n"))
	switch {
	case len(first) > 0 && len(rest) > 0:
		return fmt.Sprintf("trailing spaces and blank lines (%.20q)", tail)
	case len(first) > 0:
		return fmt.Sprintf("trailing spaces (%.20q)", tail)
	case len(rest) > 0:
		return fmt.Sprintf("trailing blank lines (%.20q)", tail)
	}
	return ""
}
