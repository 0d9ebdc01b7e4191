// Package oauthbearer implements SASL/OAUTHBEARER (RFC 7628, KIP-255, KIP-768):
// the client presents a signed JSON Web Token from an identity provider.
//
// This package is for programs that list their modules themselves, instead of gateway.Security(). Only [Module],
// [Config] and the names that the manual shows are promised to stay.
//
// A token is valid if it is signed with an allowed algorithm and a key from the
// provider's JSON Web Key Set (JWKS), has not expired, and has the expected
// issuer, audience and scopes. One of its claims names the user. The session
// expires with the token (KIP-368).
//
// Rejecting an invalid token takes two steps: the server sends a JSON error as a challenge, the
// client replies, and only then does authentication fail. A malformed message, or an authorization
// ID that is not the token's user, fails at once.
//
// If a token's signing key is unknown, the gateway reloads the key set, at most every 10 s, and the authentication
// waits for that. For a token without a key ID (kid), the key counts as unknown if no loaded key verifies the token.
// If the key is unknown while the issuer is unreachable, the client is disconnected, so that it retries. Invalid keys
// in the set, and the key parameters x5c, x5t and x5u, are ignored.
package oauthbearer
