package smallfile

import (
	"bufio"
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

// WithLF converts the line ends CRLF and CR to LF.
func WithLF(text []byte) []byte {
	return bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
}

// ScanLines is a bufio.SplitFunc for lines that end in LF, CRLF or CR.
func ScanLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	end := bytes.IndexAny(data, "\r\n")
	if end >= 0 && end+1 < len(data) && data[end] == '\r' && data[end+1] != '\n' {
		return end + 1, data[:end], nil
	}
	return bufio.ScanLines(data, atEOF)
}

// PEM is Text for a PEM file. It also removes what encoding/pem does not accept: line ends
// of CR alone, and the indentation of text that was copied from YAML.
func PEM(content []byte) []byte {
	var clean []byte
	for line := range bytes.Lines(WithLF(Text(content))) {
		clean = append(clean, bytes.TrimLeft(line, " \t\ufeff")...) // concatenated files have several marks
	}
	return clean
}
