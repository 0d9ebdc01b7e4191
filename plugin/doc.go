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
// Kafka error from middleware, put its code into the response, or return an [ErrorResponse].
//
// # Concurrency
//
// Plugins are called concurrently for different connections, and for one request at a
// time on each connection unless they have the part [Concurrent].
//
// One call at a time is slow with a remote Iggy or storage.sync. With that part, up to five Produce requests of
// a connection are in flight, and a backend decorator gets concurrent reads and appends. With storage.sync,
// those can come from more than five small requests, unless something also wraps Produce.
//
// The built-in plugins and backends opt in. A handler or dispatch.Middleware does so with handler.Overlapping,
// and a backend with backend.Concurrent. A type that embeds one of them does not inherit that. kafka-gateway
// apis names whatever has not opted in.
//
// # Record filters
//
//   - A function sees only topics that the caller may write to or read. It sees aborted records, but never
//     transaction markers.
//   - A record is valid only during the call.
//   - The handler may still refuse a record that Produce passes. Limits such as max.message.bytes apply to the
//     changed batch.
//   - A rejection names the record's index and reason, and is logged without the arguments of Reject.
//   - Patterns such as * also match __consumer_offsets, whose records are binary and never pass through
//     Produce. ExcludeTopics can leave it out.
//   - In the console, the caller is the user who has logged in. Without a login, it is User:ANONYMOUS at
//     /0.0.0.0, with only READ and DESCRIBE on the topic. The console's actions pass through Produce functions
//     and middleware too.
//   - A filter may add 32 MiB to a batch. To keep batches that are too large for a Fetch function out of a
//     topic, add a Produce function that returns nil.
//   - One Produce request has 30 seconds in each filter, after which the function's context ends. That includes its
//     wait for memory, of which all filters together get half of memory_budget. With acks=0, it has two minutes more.
//   - Searches by timestamp and consumer lag refer to the stored records.
//   - Filtering has a cost (bench/README.md) only for the filter's topics.
//
// # Middleware
//
//   - Authentication and request validation come before all middleware. The handler authorizes the changed
//     request for the original principal.
//   - Current clients send a topic ID in place of the name. [TopicNames] returns the names in any request. A
//     response must identify each topic as the request did.
//   - Middleware may call next only once, before it returns. It gets a nil response for Produce with acks=0.
//   - Byte slices are pooled, so copy any that you keep. Charge large allocations with call.Reserve.
//   - plugin.AroundAll wraps every API, even before authentication, and sees SASL credentials. dispatch.Wrap is
//     its untyped form, and runs inside all middleware.
//   - The internal topics of streams groups bypass middleware for CreateTopics.
//   - In a fetch session, a request lists only the partitions that changed, and its response can have others.
//     To see every partition in every request, disable sessions: if req.SessionEpoch == 0 { req.SessionEpoch =
//     -1 }.
//
// # Share groups
//
// Fetch filters apply to share groups too. A record that a filter rejects for one member counts as delivered,
// and is kept from that member for a second. Set the delivery limit above the number of such members.
//
// If a Fetch filter covers the source of a dead letter, a client sees the copied key, value and headers only if it may
// read the source and would get the same there. Otherwise they are left out, as they are in the console and once
// the original is deleted. While the source is unavailable, consumers wait at the letter.
//
// Middleware for Fetch, and any other code that wraps or replaces its handler, turns share groups off, and the
// log names it. To opt in, add the part [ShareGroups], and hide the same data in ShareFetch and in the dlq.
// topics.
//
// # Settings
//
// pluginconfig.Section documents the tags and field types. In a test, pass pluginconfig.Override to
// gatewaytest.Start.
//
// # Probes
//
// After a call has failed, the gateway probes the backend through its decorators every five seconds. It repeats
// reads, and appends a transactional batch with the producer ID math.MaxInt64 and at most one empty record. A
// decorator's error that does not wrap backend.ErrUnavailable counts as the client's mistake, unless a probe
// without records gets it too.
//
// # Optional capabilities
//
// A backend or coordinator can implement more than its interface. backend.As and coordinator.As find such a
// capability, as errors.As finds an error. A decorator intercepts its calls only if it has those methods. This
// is what happens without each:
//
//   - backend.Health, health.Checker: /readyz does not check an open backend, or the coordinator.
//   - backend.LeaderEpochs: The leader epoch is always 0.
//   - backend.TopicReplication: Metadata lists one replica.
//   - backend.Transactions: Transactional producers are refused.
//   - backend.TopicDefaults: Topic defaults are read-only.
//   - backend.KeptTopics: An unknown topic counts as deleted.
//   - backend.LossRecovery: topics accept-loss changes nothing.
//   - backend.Mirrors: migrate --offsets same is refused.
//   - backend.OffsetLimit: A refusal by CommitOffsets blocks a decided transaction.
//   - backend.WatchCallbacks: Every fetch checks all partitions of its session.
//   - backend.Concurrent: Calls for one connection are serial.
//
// Decorators keep all capabilities but backend.Concurrent and Fetch without copying. Any other wrapper that
// embeds the interface hides them, unless it has an Unwrap method:
//
//	func (w myWrapper) Unwrap() backend.Backend { return w.Backend }
//
// If a wrapper of the gateway's backend hides backend.Transactions and the store already holds transactions,
// read_committed consumers get aborted and undecided records, and unfinished transactions never end.
//
// # Handlers
//
// Two handlers for one API, unknown versions or a missing policy for malformed requests prevent startup. An API
// can have only one replacement, so prefer middleware if you only inspect or change requests and responses. A
// replacement that needs no original is handler.Replacement{Handler: h}. The handler packages also have
// constructors, but some build less than the gateway does, as their comments say.
//
// With several active gateways, the option handler.RunsOn declares where a request is handled: on AnyGateway,
// forwarded to the Controller, or only on the Coordinator. handler.FailsWith overrides the response to a
// request that cannot be handled there.
//
// # Features that a plugin turns off
//
// The gateway cannot know what your code hides or checks, so it turns off whatever would bypass it. The startup
// log names each loss. Share groups and imports are then refused; the other losses only cost speed.
//
//   - Code around or in place of Fetch turns off Fetch without copying. It cannot be kept.
//   - Code around or in place of Fetch turns off Fetch sessions. To keep them, use a plugin's middleware, and
//     leave the request's partitions and offsets unchanged.
//   - Code around or in place of Fetch turns off share groups. To keep them, give a replacement the method
//     AllowShareGroups(), or a plugin the part plugin.ShareGroups.
//   - Code around or in place of Produce turns off overlapping requests. To keep them, return
//     handler.Overlapping(h) if handler.Overlaps(original), or give a plugin the part plugin.Concurrent.
//   - Code around or in place of Produce turns off imports, which migrate --offsets same needs. To keep them,
//     list handler.Replacement, dispatch.Middleware or the plugin's name in mirror.exempt_plugins.
//
// A plugin's name and its parts ShareGroups and Concurrent apply to its middleware and filters, but not to a
// replacement that it provides. Your own Produce handler, added after gateway.Without, counts as a
// handler.Replacement here. Your own Fetch handler, added in that way, always turns share groups off.
//
// # Components
//
// A candidate's Make is called only if the configuration selects it, and should open its store in a lifecycle
// hook.
//
// gateway.Plugins() consists of Admin(), Core(), Handlers(), Coordinator(), Backend(), Registry(),
// jsonschema.Module and schemaregistry.Module. You can list them yourself, with Admin() first, and substitute
// your own backend or coordinator. Decorators need the standard Backend() or Coordinator(), so register yours
// by name to decorate it.
//
//	app.Main(gateway.Admin(), gateway.Core(), gateway.Handlers(), gateway.Coordinator(), mybackend.Module, gateway.Registry())
//
// An admin page is any http.Handler, with a pattern that no other route has. With admin.basic_auth it needs
// ALTER on the cluster, unless its Audience says otherwise. Provide it as an admin.Out.
//
// An authorizer implements security.Authorizer, and for kafka-acls also security.ACLs. A quota manager
// implements security.Quotas, and for kafka-configs also security.QuotaList; test it with securitytest.Quotas.
// A users.Out replaces the store of SCRAM credentials. Packages sasl and plain have the rules for mechanisms
// and password sources.
//
// A gateway that steps down to be a standby builds a new fx graph, so every constructor and hook runs again.
//
// # Several active gateways
//
// Run the same plugins on every gateway. The mode needs gateway.Core(), and gateway.Backend() or iggy.Module.
//
//   - The backend's methods work on every gateway, which calls the leader or the controller when it has to. A
//     decorator sees a call where it is made. backend.Gateways tells who leads a partition.
//   - AlterTopic may call its callback more than once, and Watch of another gateway's partition signals every
//     250 ms.
//   - Middleware sees a forwarded request once, on the controller, with the client's principal and a nil
//     Call.Login. It does not see the group and transaction requests that other gateways refuse.
//   - A handler that names brokers, such as your own Metadata, must take them from backend.Gateways. A backend
//     decorator needs Unwrap, or the gateway does not start.
//   - A plugin that keeps backend.Entries in memory is not told of changes through other gateways.
//   - A coordinator that loads state or works in the background takes coordinator.Promotion from fx, as an
//     optional dependency. If that is not nil, pass the start and stop functions to its Run method instead of
//     the fx lifecycle.
//
// # Packages for plugins
//
// These packages are meant for plugins. Other public packages stay compatible too, but exist for the gateway
// itself.
//
//   - Compose a gateway: The root package, app, plugin, core/pluginconfig, and the Module of any package in
//     plugins.go.
//   - Implement a part: core/handler, core/guard, core/backend, core/record, core/security,
//     security/authorizer, coordinator, admin.
//   - Test it: gatewaytest, handlertest, backendtest, coordinatortest, securitytest.
//
// To build against a Git repository instead of a checkout, use your clone URL, and a tag or commit in place of
// main:
//
//	export GOPRIVATE=github.com/iggykafka/gateway
//	git config --global url.https://git.example.com/team/gateway.git.insteadOf https://github.com/iggykafka/gateway
//	go get github.com/iggykafka/gateway@main
package plugin
