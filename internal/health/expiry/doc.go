// Package expiry finds out when the certificates and tokens expire with which the gateway reaches
// other servers. Package ssl watches the files of the listeners.
//
// A check makes connections of its own. The gateway's connections cannot tell: they outlive the
// credentials with which they were opened, and some servers are asked only once in months.
//
// Every gateway, also a standby, connects to Iggy, the key set's URL, schema registries and the trace collector
// once an hour, and every five minutes while something is wrong. It logs in to Iggy with its token, so it also
// notices a deleted one. The other servers get no credentials.
//
//   - Iggy does not say which token a session uses, so all tokens of the gateway's Iggy user are reported.
//   - Of an Iggy cluster, only the nodes in iggy.address are checked.
//   - A bearer token shows its expiry only if it is a JSON Web Token. One that is issued for a day or less
//     counts as renewed automatically, and is reported only once it has expired.
package expiry
