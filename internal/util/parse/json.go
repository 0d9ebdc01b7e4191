package parse

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// CheckJSONEncoding reports text that encoding/json would silently replace with U+FFFD: bytes
// that are not UTF-8, and escapes of unpaired surrogates. It also recognizes UTF-16.
func CheckJSONEncoding(text []byte) error {
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		switch {
		case r == 0:
			return errors.New("contains a NUL byte, so it is binary or UTF-16; convert it to UTF-8")
		case r == utf8.RuneError && size == 1:
			return fmt.Errorf("is not valid UTF-8 (byte %#x); if the encoding is Latin-1 or Windows-1252, convert it with iconv -f WINDOWS-1252 -t UTF-8", text[0])
		case r == '\\' && bytes.HasPrefix(text, []byte(`\\`)):
			size = len(`\\`)
		case r == '\\' && utf16.IsSurrogate(escapedUnit(text)):
			if utf16.DecodeRune(escapedUnit(text), escapedUnit(text[escapeSize:])) == utf8.RuneError {
				return fmt.Errorf("contains %s, an unpaired surrogate that UTF-8 cannot encode", text[:escapeSize])
			}
			size = 2 * escapeSize
		}
		text = text[size:]
	}
	return nil
}

const escapeSize = len(`\u0000`)

// escapedUnit returns the UTF-16 code unit of the \u escape that text begins with, or 0.
func escapedUnit(text []byte) rune {
	if len(text) < escapeSize || !bytes.HasPrefix(text, []byte(`\u`)) {
		return 0
	}
	unit, _ := strconv.ParseUint(string(text[len(`\u`):escapeSize]), 16, 16)
	return rune(unit) // #nosec G115 -- it has 16 bits
}
