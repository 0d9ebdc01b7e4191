// Package plugin extends a gateway with record filters, middleware and decorators.
//
// A plugin has a name and consists of parts. A program lists its plugins after the
// standard modules, and a test passes them to gatewaytest.Start:
//
//	var mask = plugin.New("mask", plugin.Filter{Topics: []string{"customers"}, Fetch: maskEmail})
//
//	func main() { app.Main(gateway.Plugins(), audit, mask) }
//
// Choose a part by what you want to do. Its comment has the exact rules.
//
//   - To check, change or hide records, use a [Filter].
//   - To inspect or change requests and responses, create [Middleware] with [Around].
//   - To intercept calls to the store or to groups, use a [BackendDecorator] or a [CoordinatorDecorator].
//   - To add settings, a handler, an admin page or a component such as an authorizer, see [New].
//
// # Rules for every plugin
//
// Plugins stack in the order of the program's list. The first one is the outermost: it sees a
// request first and its response last. If several gateways are active, run the same plugins on all.
//
// An error or a panic in a [Middleware] or a [Filter] closes the connection of that request, and the log names the
// plugin. The exceptions are a filter's [Reject] and, on produce, its [Retry]. To send a Kafka error from middleware,
// put its code into the response, or return an [ErrorResponse].
//
// Plugins are called concurrently for different connections, and for one request at a
// time on each connection unless they have the part [Concurrent]. The exception is a commit of offsets,
// which may begin while earlier ones wait for their sync. A plugin still gets commits, and their results, in order.
//
// Code around Fetch or Produce turns off the features that would bypass it, such as share
// groups. [Capability] lists them, and says how to keep them.
//
// # Packages for plugins
//
// Most plugins need only a few of these. Each package in the directory handlers serves one Kafka
// API, and you can copy most of them into your module; see core/handler/README.md. The other public
// packages exist for such copies and for the gateway itself.
//
// A program that follows the manual, the examples and the comments of the packages below keeps working
// with the next release, unless that release gives an upgrade step. Any other exported name may change.
//
// To run a gateway:
//
//   - [github.com/iggykafka/gateway] lists the standard modules. A program may use the Module or Candidate of
//     any package there, and its configuration.
//   - [github.com/iggykafka/gateway/app] turns a list of modules into a program.
//   - [github.com/iggykafka/gateway/app/gatewaytest] starts a gateway in a test.
//
// To add settings or pages:
//
//   - [github.com/iggykafka/gateway/core/pluginconfig] adds configuration keys, and overrides them in a test.
//   - [github.com/iggykafka/gateway/admin] adds a route to the admin listener.
//
// To add or replace the handler of an API:
//
//   - [github.com/iggykafka/gateway/core/handler] is the contract of a handler.
//   - [github.com/iggykafka/gateway/core/guard] describes a request whose schema handler.For cannot derive.
//   - [github.com/iggykafka/gateway/core/errcode] maps backend errors to Kafka's error codes.
//   - [github.com/iggykafka/gateway/core/handlertest] tests a handler.
//
// To decorate or write a storage backend:
//
//   - [github.com/iggykafka/gateway/core/backend] is the contract of a backend.
//   - [github.com/iggykafka/gateway/core/record] reads and builds record batches.
//   - [github.com/iggykafka/gateway/core/backend/chosen] registers one for storage.backend.
//   - [github.com/iggykafka/gateway/core/backend/backendtest] tests a backend.
//
// To wrap or write a group coordinator:
//
//   - [github.com/iggykafka/gateway/coordinator] is the contract of a coordinator.
//   - [github.com/iggykafka/gateway/coordinator/memory] is a complete one to build on.
//   - [github.com/iggykafka/gateway/coordinator/chosen] registers one for groups.coordinator.
//   - [github.com/iggykafka/gateway/coordinator/assignor] adds a server-side assignor.
//   - [github.com/iggykafka/gateway/coordinator/coordinatortest] tests a coordinator, and has a fake.
//
// To authenticate, authorize or throttle clients:
//
//   - [github.com/iggykafka/gateway/core/security] has the contracts.
//   - [github.com/iggykafka/gateway/core/sasl] registers a SASL mechanism.
//   - [github.com/iggykafka/gateway/security/plain] registers a source of passwords.
//   - [github.com/iggykafka/gateway/security/authorizer] registers an authorizer.
//   - [github.com/iggykafka/gateway/security/quotas] registers a quota manager.
//   - [github.com/iggykafka/gateway/security/securitytest] tests each of them.
//
// To build against a Git repository instead of a checkout, use your clone URL, and a tag or commit in place of
// main:
//
//	export GOPRIVATE=github.com/iggykafka/gateway
//	git config --global url.https://git.example.com/team/gateway.git.insteadOf https://github.com/iggykafka/gateway
//	go get github.com/iggykafka/gateway@main
package plugin
