// Package ssl provides TLS for listeners: the protocols SSL and SASL_SSL.
//
// This package is for programs that list their modules themselves, instead of gateway.Security(). Only [Module],
// [Config] and the names that the manual shows are promised to stay.
//
// A listener presents a certificate and, depending on tls.client_auth, requests
// one from clients (mutual TLS). Kafka's mapping rules turn the subject of a
// client's certificate into its principal (KIP-371,
// ssl.principal.mapping.rules). A client without a certificate is
// User:ANONYMOUS.
//
// The files are watched. After a change, new connections use the new files and
// open connections are unaffected. Invalid files are ignored, and reported in
// the log and the metrics. A TLS session is never resumed across a change, so a
// client that the new client_ca does not trust is rejected.
//
// config.go has the section tls, files.go reads and validates the files,
// source.go reloads them, transport.go performs the handshake, conn.go closes
// connections, and name.go and mapping.go derive principals.
//
// # Limits and checks
//
// Renegotiation, early data (0-RTT), and more than 16 consecutive records without data are rejected. Files are
// reloaded 250 ms after they change, or within a minute on a file system without notifications. Startup warns
// about unsafe file modes, and about a certificate that has no host names, is not valid yet or is not for
// servers. A client CA gets expiry warnings unless the file also holds its renewal.
//
// An expired CA certificate that clients may not need, such as a cross-signature, only causes a warning.
//
// The first principal mapping rule that matches the whole subject applies. In the subject, an attribute without an
// RFC 2253 keyword appears as its OID and a hexadecimal value. Patterns are RE2, so lookarounds and backreferences
// prevent startup.
package ssl
