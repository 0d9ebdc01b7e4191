// Package scram implements SASL/SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC
// 7677) as Kafka does (KIP-84).
//
// This package is for programs that list their modules themselves, instead of gateway.Security(). Only [Module] and
// the names that the manual shows are promised to stay.
//
// github.com/xdg-go/scram runs the conversation. This package adds Kafka's
// rules:
//
//   - There is no channel binding: the first message must begin with "n,".
//   - A client cannot act as a user other than the one who authenticates.
//   - The extension tokenauth=true, which requests authentication with a
//     delegation token (KIP-48), is rejected, because the gateway has no such
//     tokens.
//   - A failure returns Kafka's generic message, never a SCRAM error ("e=...").
//
// Kafka rejects an unknown user at the first message, which lets an
// unauthenticated client learn which users exist. Here the exchange continues
// with a salt derived from the name, and fails as it would for a wrong
// password.
//
// That salt also depends on a stored secret, and is sent with the most common iteration count of the real users.
//
// User names are normalized with SASLprep. A user whose stored name SASLprep would change cannot authenticate.
package scram
