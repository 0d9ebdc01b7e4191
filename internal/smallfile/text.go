package smallfile

import (
	"bytes"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// TextReader removes a byte order mark and converts UTF-16 that has one to UTF-8. Windows
// editors and PowerShell write such files. Other input passes unchanged.
func TextReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Text is TextReader for content in memory.
func Text(content []byte) []byte {
	text, err := io.ReadAll(TextReader(bytes.NewReader(content)))
	if err != nil {
		return content
	}
	return text
}

// PEM is Text for a PEM file. It also removes indentation, which encoding/pem does not
// accept and which text copied from YAML has.
func PEM(content []byte) []byte {
	var clean []byte
	for line := range bytes.Lines(Text(content)) {
		clean = append(clean, bytes.TrimLeft(line, " \t\ufeff")...) // concatenated files have several marks
	}
	return clean
}
