// Package oauthbearer implements SASL/OAUTHBEARER (RFC 7628, KIP-255, KIP-768):
// the client presents a signed JSON Web Token from an identity provider.
//
// This package is for programs that list their modules themselves, instead of gateway.Security().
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
// An unknown key triggers a fetch of the key set at most every 10 s, and logins wait for it. A token without a
// kid has an unknown key if no loaded key verifies it. While the issuer is unreachable, such a login is
// disconnected, so that the client retries. Invalid keys, and the parameters x5c, x5t and x5u, are ignored.
package oauthbearer
