// Package ssl provides TLS for listeners: the protocols SSL and SASL_SSL.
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
package ssl
