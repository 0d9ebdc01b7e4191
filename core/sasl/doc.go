// Package sasl authenticates clients with SASL, and lets a plugin add a SASL mechanism.
//
// # What a plugin needs
//
// Implement [Mechanism], which starts an [Exchange] for each attempt, and return it in an [Out] from the
// plugin's constructor. The key sasl.mechanisms can then select it by name. Test it with
// securitytest.Mechanisms. A mechanism can also implement [UserNamer], so that the failure limit tells users
// apart. To check the passwords of PLAIN against another source, you need no new mechanism; see
// [github.com/iggykafka/gateway/security/plain].
//
// Do not reject a client whose credentials you cannot check, because Kafka clients do not retry after an
// authentication failure. Return an [*Unavailable] with the user instead, or any error that matches
// [ErrUnavailable].
//
// The rest of this package is a connection's state machine for the first authentication and for
// re-authentication. It applies the following limits to every mechanism.
//
// # Before authentication
//
// A client may send one ApiVersions request (two after an error), one SaslHandshake, and SASL messages of at
// most sasl.max_token_size. An attempt that cannot be checked within 10 s is disconnected, because Kafka has no
// retriable authentication error. A connection can re-authenticate once per second.
//
// # Failure limit
//
// An attacker can avoid the failure delay by using many connections, so each attempt also takes slots before it
// is checked. A success frees them at once, and a failure keeps them for sasl.max_failure_delay. An attempt
// that cannot be checked is a failure only if its password differs from a cached one. sasl.failure_delay: 0s
// disables the delay and the limit.
//
// The attempts have these numbers of slots:
//
//   - For one user name from one address: 32. With OAUTHBEARER, that is the name which the token claims.
//   - From one address, for users that have authenticated from it before: 64.
//   - From one address, for all other names: 64.
//   - For those other names, from all addresses with three recent failures or throttled handshakes: 256.
//
// OAUTHBEARER has its own slots in the first three limits, so that refused tokens do not use up those of users
// with a password.
//
// A correct client waits only if one of its own limits is used up. Exchanges in progress and re-authentications go
// first. In the queue for the 256 shared slots, addresses that use at most 32 slots of their own go first. Once the
// oldest attempt has waited 8 s, the newest is served first, so that some get through.
package sasl
