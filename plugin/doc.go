// Package plugin extends a gateway with middleware, record filters and decorators.
//
// A plugin has a name and consists of parts. A program lists its plugins after the
// standard modules:
//
//	var mask = plugin.New("mask", plugin.Filter{Topics: []string{"customers"}, Fetch: maskEmail})
//
//	func main() { app.Main(gateway.Plugins(), audit, mask) }
//
// Plugins stack in the order of that list. The first one is the outermost: it sees a
// request first and its response last.
//
// # Errors
//
// An error or a panic in a [Middleware] or a [Filter] closes the connection of that
// request, and the log names the plugin. The exception is a filter's [Reject]. To send a
// Kafka error from middleware, put its code into the response.
//
// # Concurrency
//
// Plugins are called concurrently for different connections, and for one request at a
// time on each connection unless they have the part [Concurrent].
package plugin
