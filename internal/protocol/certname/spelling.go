package certname

import (
	"cmp"
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// This file recognizes a certificate's subject as keytool and openssl print it, and rewrites it as [Of] would.

// numericTypes has the attribute types that a principal has as an OID, by the names that openssl and keytool give them.
// keytool prints any other type as in OID.2.5.4.17.
var numericTypes = map[string]string{
	"emailAddress": "1.2.840.113549.1.9.1", "EMAILADDRESS": "1.2.840.113549.1.9.1",
	"serialNumber": "2.5.4.5", "SERIALNUMBER": "2.5.4.5",
	"dnQualifier": "2.5.4.46", "DNQ": "2.5.4.46",
	"SN": "2.5.4.4", "SURNAME": "2.5.4.4",
	"GN": "2.5.4.42", "GIVENNAME": "2.5.4.42",
	"title": "2.5.4.12", "T": "2.5.4.12",
	"initials": "2.5.4.43", "INITIALS": "2.5.4.43",
	"generationQualifier": "2.5.4.44", "GENERATION": "2.5.4.44",
	"description":            "2.5.4.13",
	"businessCategory":       "2.5.4.15",
	"postalCode":             "2.5.4.17",
	"postOfficeBox":          "2.5.4.18",
	"telephoneNumber":        "2.5.4.20",
	"pseudonym":              "2.5.4.65",
	"organizationIdentifier": "2.5.4.97",
	"unstructuredName":       "1.2.840.113549.1.9.2",
	"unstructuredAddress":    "1.2.840.113549.1.9.8",
	"jurisdictionL":          "1.3.6.1.4.1.311.60.2.1.1",
	"jurisdictionST":         "1.3.6.1.4.1.311.60.2.1.2",
	"jurisdictionC":          "1.3.6.1.4.1.311.60.2.1.3",
}

// stringTags has the string types that certificates use for those attributes, by OID, unless that is UTF8String.
var stringTags = map[string]int{
	numericTypes["emailAddress"]:     asn1.TagIA5String,
	numericTypes["unstructuredName"]: asn1.TagIA5String,
	numericTypes["serialNumber"]:     asn1.TagPrintableString,
	numericTypes["dnQualifier"]:      asn1.TagPrintableString,
	numericTypes["jurisdictionC"]:    asn1.TagPrintableString,
}

var (
	// subjectLabel is what the tools print before a subject.
	subjectLabel = regexp.MustCompile(`^\s*(subject\s*=|Subject:|Owner:)?\s*`)
	// printedAttribute matches the first attribute of a subject. The groups are its type, the spaces before the equals
	// sign, its value and the separator that follows.
	printedAttribute = regexp.MustCompile(`(?s)^ *([\w.]+)( *)= *("(?:[^"\\]|\\.)*"|(?:[^,+\\]|\\.)*?) *([,+]|$)`)
	// slashSeparator separates attributes in openssl's old format, /CN=billing/O=shop.
	slashSeparator = regexp.MustCompile(`/([\w.]+=)`)
	valueEscape    = regexp.MustCompile(`(?s)\\([[:xdigit:]]{2}|.)`)
	encodedValue   = regexp.MustCompile(`^#([[:xdigit:]]{2})+$`)
	// principalType matches the attribute types that a principal has.
	principalType = regexp.MustCompile(`^(CN|L|ST|O|OU|C|STREET|DC|UID|\d+(\.\d+)+)$`)
)

// CheckPrincipal returns an error if a principal such as User:CN=alice is a certificate's subject in a spelling that no
// client gets. The error has the right spelling. Names that are no subjects pass, and so do subjects in lower case, which
// a mapping rule can produce.
func CheckPrincipal(principal string) error {
	name, isUser := strings.CutPrefix(principal, "User:")
	parts, openSSLOrder := parsePrinted(name)
	if !isUser || parts == nil || strings.Join(parts, ",") == name {
		return nil
	}
	asWritten := "User:" + strings.Join(parts, ",")
	slices.Reverse(parts)
	reversed := "User:" + strings.Join(parts, ",")
	advice := asWritten
	switch {
	case openSSLOrder:
		advice = reversed
	case len(parts) > 1 && strings.Contains(name, ", "): // keytool and openssl 3.2 differ only in the order
		advice = fmt.Sprintf("%s if keytool printed it, or %s if openssl did", asWritten, reversed)
	}
	return fmt.Errorf("no certificate has the principal %q; write %s", principal, advice)
}

// parsePrinted returns the relative names of a printed subject in a principal's spelling, or nil if text is no subject.
// openSSLOrder is true if the format is one that has them in the opposite order of a principal.
func parsePrinted(text string) (parts []string, openSSLOrder bool) {
	rest := subjectLabel.ReplaceAllString(text, "")
	if strings.HasPrefix(rest, "/") {
		openSSLOrder = true
		rest = slashSeparator.ReplaceAllString(strings.ReplaceAll(rest[1:], ",", `\,`), ",$1")
	}
	part := ""
	for rest != "" {
		found := printedAttribute.FindStringSubmatch(rest)
		if found == nil {
			return nil, false
		}
		kind, spaces, value, separator := found[1], found[2], found[3], found[4]
		spelled, known := spellAttribute(kind, value)
		if !known {
			return nil, false
		}
		openSSLOrder = openSSLOrder || spaces != ""
		rest = rest[len(found[0]):]
		part += spelled
		if separator == "+" {
			part += "+"
			continue
		}
		parts = append(parts, part)
		part = ""
	}
	return parts, openSSLOrder
}

// spellAttribute returns a printed attribute as a principal has it.
func spellAttribute(kind, value string) (spelled string, known bool) {
	oid, numeric := strings.CutPrefix(kind, "OID.")
	if !numeric {
		oid, numeric = numericTypes[kind]
	}
	if numeric {
		der, err := asn1.Marshal(asn1.RawValue{Tag: cmp.Or(stringTags[oid], asn1.TagUTF8String), Bytes: []byte(unescape(value))})
		return oid + "=#" + hex.EncodeToString(der), err == nil
	}
	if kind == "street" {
		kind = "STREET"
	}
	if !principalType.MatchString(kind) {
		return "", false
	}
	if encodedValue.MatchString(value) {
		return kind + "=" + strings.ToLower(value), true
	}
	var b strings.Builder
	writeEscaped(&b, unescape(value))
	return kind + "=" + b.String(), true
}

// unescape removes the quotes and backslashes of a printed value. openssl writes a byte outside ASCII as in \C3.
func unescape(value string) string {
	if len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"' {
		value = value[1 : len(value)-1]
	}
	return valueEscape.ReplaceAllStringFunc(value, func(escape string) string {
		if raw, err := hex.DecodeString(escape[1:]); err == nil {
			return string(raw)
		}
		return escape[1:]
	})
}
