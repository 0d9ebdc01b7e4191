package parse

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

var withScheme = regexp.MustCompile(`^([A-Za-z][\w+-]*)://(.*?)/?$`)

// Address reads host or host:port, with an optional scheme as in Kafka's
// PLAINTEXT://host:9092. It returns the scheme and the rest separately. The caller decides
// which schemes are valid and whether the host or the port may be missing.
func Address(text string) (scheme, address string, err error) {
	text = strings.TrimSpace(text)
	address = text
	if m := withScheme.FindStringSubmatch(text); m != nil {
		scheme, address = m[1], m[2]
	}
	stray := CheckAddressCharacters(text)
	switch {
	case strings.Contains(address, "@"): // do not show the password
		return "", "", fmt.Errorf("an address must not contain a user name or password")
	case strings.Contains(address, ","):
		return "", "", fmt.Errorf("%s is a list; write one address", quote(text))
	case stray != nil:
		return "", "", stray
	case strings.Contains(address, "/"), scheme != "" && address == "":
		return "", "", fmt.Errorf("%s is not an address; write host:port", quote(text))
	}
	if _, port, err := net.SplitHostPort(address); err == nil {
		if _, err := strconv.ParseUint(port, 10, 16); err != nil {
			return "", "", fmt.Errorf("%s has an invalid port; write a number from 0 to 65535", quote(text))
		}
	} else if _, err := netip.ParseAddr(strings.Trim(address, "[]")); err != nil && strings.Contains(address, ":") {
		return "", "", fmt.Errorf("%s is not an address; write host:port, with an IPv6 address in brackets", quote(text))
	}
	return scheme, address, nil
}

// CheckAddressCharacters rejects the quotes, spaces and invisible characters that an address picks up
// when it is copied from a document. Neither a shell nor YAML removes typographic quotes.
func CheckAddressCharacters(address string) error {
	for _, r := range address {
		var kind string
		switch {
		case unicode.Is(unicode.Quotation_Mark, r), r == '`':
			kind = "a quotation mark"
		case unicode.Is(unicode.Zs, r):
			kind = "a space"
		case !unicode.IsPrint(r):
			kind = "a control character"
		default:
			continue
		}
		return fmt.Errorf("%s is not an address, because it contains %s (%#U); remove it", quote(address), kind, r)
	}
	return nil
}

var variable = regexp.MustCompile(`^~(/|$)|^\$\w+|\$\{[^}]*\}`)

// Path expands a leading ~ or $NAME, and every ${NAME}, in a file name. A variable that is
// unset or empty is an error.
func Path(text string, getenv func(name string) string) (path string, err error) {
	path = variable.ReplaceAllStringFunc(text, func(found string) string {
		name, rest := strings.Trim(found, "${}"), ""
		if found[0] == '~' {
			name, rest = "HOME", found[1:]
		}
		value := getenv(name)
		if value == "" {
			err = fmt.Errorf("%s needs the environment variable %s, which is not set", quote(text), name)
		}
		return value + rest
	})
	if strings.HasPrefix(text, "~") && strings.HasPrefix(path, "~") {
		err = fmt.Errorf("%s begins with ~ but not with ~/; write the full path", quote(text))
	}
	return path, err
}
