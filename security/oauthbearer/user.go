package oauthbearer

import (
	"encoding/base64"
	"encoding/json"
	"strings"
)

// maxNamedMessage is the size of the largest message that User reads, in bytes. User runs before
// any limit on authentication attempts applies, so its work must be small.
const maxNamedMessage = 64 << 10

// User implements sasl.UserNamer. It returns the user that a client's token claims, without
// verifying the token. A client that invents names is still bound by the limit for its address.
func (m *Mechanism) User(message []byte) string {
	if m.tokens == nil || len(message) > maxNamedMessage {
		return ""
	}
	_, token, err := parse(string(message))
	if err != nil {
		return ""
	}
	user := unverifiedClaim(token, m.tokens.cfg.PrincipalClaim)
	if len(user) > maxUser {
		return ""
	}
	return user
}

// unverifiedClaim returns a string claim of a JWT, or "". It does not decode the other claims.
func unverifiedClaim(token, name string) string {
	_, rest, _ := strings.Cut(token, ".")
	encoded, _, _ := strings.Cut(rest, ".")
	payload, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return ""
	}
	var all map[string]json.RawMessage
	var value string
	if json.Unmarshal(payload, &all) != nil || json.Unmarshal(all[name], &value) != nil {
		return ""
	}
	return value
}
