package users

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/iggykafka/gateway/core/security"
)

// This file formats and parses credentials. A line of the users file has this form, with the salt
// and keys in base64. The backend stores the part after the name.
//
//	alice:SCRAM-SHA-512$4096:<salt>$<stored key>:<server key>

// id identifies a credential. A user has at most one per mechanism.
type id struct {
	user      string
	mechanism int8
}

// FormatLine returns the line of the users file for a credential.
func FormatLine(user string, mechanism int8, c security.ScramCredential) string {
	return user + ":" + formatCredential(mechanism, c)
}

// CheckName returns an error if a user name cannot be written to a users file.
func CheckName(user string) error {
	switch {
	case user == "":
		return errors.New("the name is empty")
	case strings.HasPrefix(user, "#"), strings.HasPrefix(user, "\ufeff"), strings.TrimSpace(user) != user, strings.ContainsAny(user, "\r\n\x00"):
		return errors.New("the name begins with #, begins or ends with a space, or has line breaks")
	}
	return nil
}

func formatCredential(mechanism int8, c security.ScramCredential) string {
	encode := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("%s$%d:%s$%s:%s", security.ScramName(mechanism), c.Iterations,
		encode(c.Salt), encode(c.StoredKey), encode(c.ServerKey))
}

// errFormat, like the other parse errors, is worded to follow a subject such as "the line".
var errFormat = errors.New("is not name:MECHANISM$iterations:salt$storedkey:serverkey")

// parseLine parses a line of the users file. Errors never quote the line.
func parseLine(line string) (id, security.ScramCredential, error) {
	// The name may itself contain ":SCRAM-SHA-", so search from the end. The last match is
	// the mechanism, because the numbers and base64 text after it contain no "-".
	nameEnd := strings.LastIndex(line, ":SCRAM-SHA-")
	if nameEnd < 0 {
		return id{}, security.ScramCredential{}, errFormat
	}
	name := line[:nameEnd]
	if err := CheckName(name); err != nil {
		return id{}, security.ScramCredential{}, fmt.Errorf("has an invalid user name: %w", err)
	}
	mechanism, c, err := parse(line[nameEnd+1:])
	return id{name, mechanism}, c, err
}

// parse parses a credential. Errors never quote it.
func parse(text string) (mechanism int8, c security.ScramCredential, err error) {
	name, rest, _ := strings.Cut(text, "$")
	for _, m := range security.ScramMechanisms {
		if name == security.ScramName(m) {
			mechanism = m
		}
	}
	if mechanism == 0 {
		return 0, c, errors.New("has an unknown mechanism; expected SCRAM-SHA-256 or SCRAM-SHA-512")
	}
	parameters, keys, found := strings.Cut(rest, "$")
	iterations, salt, found1 := strings.Cut(parameters, ":")
	storedKey, serverKey, found2 := strings.Cut(keys, ":")
	if !found || !found1 || !found2 {
		return 0, c, errFormat
	}
	n, err := strconv.ParseInt(iterations, 10, 32)
	if err != nil || n < security.MinScramIterations || n > security.MaxScramIterations {
		return 0, c, fmt.Errorf("has an iteration count that is not a number from %d to %d",
			security.MinScramIterations, security.MaxScramIterations)
	}
	c.Iterations = int32(n)
	keySize := security.ScramHash(mechanism)().Size()
	for _, part := range []struct {
		to             *[]byte
		name, text     string
		minLen, maxLen int
	}{
		{&c.Salt, "salt", salt, 0, security.MaxScramSalt},
		{&c.StoredKey, "stored key", storedKey, keySize, keySize},
		{&c.ServerKey, "server key", serverKey, keySize, keySize},
	} {
		raw, err := base64.StdEncoding.DecodeString(part.text)
		if err != nil {
			return 0, security.ScramCredential{}, fmt.Errorf("has a %s that is not base64", part.name)
		}
		if len(raw) < part.minLen || len(raw) > part.maxLen {
			return 0, security.ScramCredential{}, fmt.Errorf("has a %s of the wrong length", part.name)
		}
		*part.to = raw
	}
	return mechanism, c, nil
}
