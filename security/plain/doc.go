// Package plain implements SASL/PLAIN (RFC 4616). The client sends its user
// name and password unencrypted, so use it only on listeners with TLS.
//
// Passwords are verified by a pluggable [Passwords], which the configuration
// selects from the registered candidates. "scram" checks a password against the
// user's SCRAM credentials, so that users created with
// AlterUserScramCredentials can use PLAIN too.
//
// As in Kafka, a client cannot act as another user: the authorization ID must
// be empty or equal to the user name. Error messages are the same as Kafka's.
//
// The source "scram" caches the correct passwords of up to 10,000 users, each as an HMAC under a key that exists only
// in memory. An entry lasts until the credential changes.
//
// # Custom password sources
//
// Implement [Passwords], and wrap it with [New] to test it. To report an outage, return any error other than
// [ErrWrong].
//
// A source may keep accepting cached passwords during an outage. If a client then sends a different password for a
// cached user, the error must wrap sasl.ErrCacheMismatch. That makes the attempt count toward the limit on failed
// authentications.
package plain
