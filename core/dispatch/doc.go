// Package dispatch turns the payload of a request frame into an encoded
// response. It parses the header, looks up the handler, checks the version,
// validates and decodes the body, calls the handler and encodes the result.
//
// This package is for the gateway's own server, and for programs that list their modules themselves. Such a program
// needs only [Module]. Plugins add middleware with plugin.Around. Only [Module] and the names that the manual shows
// are promised to stay.
//
// Module builds a [Table] from the handlers, and a [Dispatcher] from that. The server keeps a [Caller] for each
// connection, calls [Dispatcher.Dispatch] for each request, and writes and releases the [Response]. The interfaces
// [Session], [Forwarder] and [Traffic] connect SASL, other gateways and the counts of records.
//
// What the dispatcher needs to know about an API is in its handler's Spec,
// collected once into a [Table]. The main exception is roles.go. For handlers that
// declare no role, it lists which gateway of a cluster serves their API. Concerns
// that all APIs share, such as panics, metrics, the memory budget and middleware,
// are each handled in one place around the handler call.
//
// # Errors
//
// [Dispatcher.Dispatch] returns an [*Error], and no other type, when the
// connection has to close without a response. It updates its own metrics but
// logs nothing; the caller logs the error once. [NewTable] reports all invalid
// handlers at once.
package dispatch
