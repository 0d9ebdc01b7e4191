// Package certname spells a certificate's subject as Kafka does. Under the mapping rule DEFAULT, that is the client's
// principal name.
package certname

import (
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode/utf8"
)

// keywords maps the OIDs of attribute types to their short names in RFC 2253, section 2.3. Java
// prints all other types as numeric OIDs, and so does this file.
var keywords = map[string]string{
	"2.5.4.3":                    "CN",
	"2.5.4.7":                    "L",
	"2.5.4.8":                    "ST",
	"2.5.4.10":                   "O",
	"2.5.4.11":                   "OU",
	"2.5.4.6":                    "C",
	"2.5.4.9":                    "STREET",
	"0.9.2342.19200300.100.1.25": "DC",
	"0.9.2342.19200300.100.1.1":  "UID",
}

// attribute is one attribute of a distinguished name, such as "CN=name".
type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// relativeSET is a relative distinguished name: usually one attribute, or
// several joined by "+". The suffix of the type's name tells encoding/asn1 that
// it is a SET.
type relativeSET []attribute

// Of formats a DER-encoded subject like Java's
// X500Principal.getName(). Kafka passes that string to its mapping rules, and
// by default uses it as the principal name.
func Of(subject []byte) (string, error) {
	var parts []relativeSET
	rest, err := asn1.Unmarshal(subject, &parts)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes follow the name", len(rest))
	}
	if err != nil {
		return "", fmt.Errorf("the subject of the certificate cannot be read: %w", err)
	}
	var b strings.Builder
	for i := len(parts) - 1; i >= 0; i-- { // RFC 2253 reverses the order
		for j, a := range parts[i] {
			if j > 0 {
				b.WriteByte('+')
			}
			a.write(&b)
		}
		if i > 0 {
			b.WriteByte(',')
		}
	}
	return b.String(), nil
}

// write writes "type=value". As in Java, a value of an unknown type, or one that is not a string,
// is written as "#" and its DER encoding in hex.
func (a attribute) write(b *strings.Builder) {
	keyword, known := keywords[a.Type.String()]
	if !known {
		keyword = a.Type.String()
	}
	b.WriteString(keyword)
	b.WriteByte('=')
	if !known || !isText(a.Value) {
		b.WriteByte('#')
		b.WriteString(hex.EncodeToString(a.Value.FullBytes))
		return
	}
	writeEscaped(b, asUTF8(a.Value.Bytes))
}

// isText reports whether Java treats a value as a string. Java decodes all of
// these string types as UTF-8.
func isText(v asn1.RawValue) bool {
	switch v.Tag {
	case asn1.TagPrintableString, asn1.TagUTF8String, asn1.TagT61String, asn1.TagIA5String,
		asn1.TagGeneralString, asn1.TagBMPString:
		return v.Class == asn1.ClassUniversal
	}
	return false
}

// asUTF8 replaces invalid UTF-8, as Java's decoder does.
func asUTF8(raw []byte) string {
	if utf8.Valid(raw) {
		return string(raw)
	}
	return string([]rune(string(raw)))
}

// escaped are the characters that Java escapes with a backslash at any
// position.
const escaped = `,=+<>#;"\`

// writeEscaped writes an attribute's value with Java's escaping. Besides the characters in escaped,
// each leading or trailing space or carriage return gets a backslash.
func writeEscaped(b *strings.Builder, value string) {
	blank := func(r rune) bool { return r == ' ' || r == '\r' }
	inner := strings.TrimFunc(value, blank)
	leading := len(value) - len(strings.TrimLeftFunc(value, blank))
	if inner == "" {
		leading = 0 // all blanks count as trailing
	}
	for i, r := range value {
		switch {
		case r == 0:
			b.WriteString(`\00`)
			continue
		case i < leading || i >= leading+len(inner) || strings.ContainsRune(escaped, r):
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
}
