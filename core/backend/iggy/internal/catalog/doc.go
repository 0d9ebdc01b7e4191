// Package catalog maps Kafka topics to Iggy topics: their names, IDs and configs. It also creates, changes and deletes
// them.
//
// The catalog caches the server's list of topics. A known topic is served from the cache, even while Iggy is
// unreachable. The lookup of an unknown topic causes a "refresh", which lists the topics again (refresh.go), because
// native clients can create, change and delete topics at any time. Refreshes go on while Iggy creates or deletes
// partitions (locks.go).
//
// Among several active gateways, only the controller has a [Catalog]. Its [Publisher] stores the topics in the journal,
// and every gateway reads them from there through a [Subscriber].
//
// # Terms
//
//   - A topic's "number" is Iggy's numeric ID for it within its stream. Its "slot" is the stream's name and that
//     number.
//   - A topic's "state" is all that the journal stores under its Kafka topic ID, such as configs, committed offsets and
//     transactions.
//   - An "entry" is the journal's record that ties a Kafka topic ID to the Iggy topic in a slot (identity.go).
//   - A "description" is the journal's value from which a Subscriber builds a topic: its name, configs and listing
//     (description.go).
//   - A topic is "served" if Kafka clients see it, and "hidden" if it exists in Iggy but cannot be served.
//   - State is "kept" while its topic is absent without proof that it was deleted (kept.go).
//   - "Overrides" are the configs that are set on a topic, as opposed to defaults. They are "pending" from just before
//     the gateway creates the topic until the topic has an entry.
//   - A "base" is the copy of a rewritten partition's older records (bases.go, and package rewrite).
//   - A "survey" is the list of topics that one refresh has found, with their entries (refresh.go).
//   - A "review" is the upkeep at the end of some refreshes, which looks for proof that absent topics were deleted
//     (kept.go).
//   - A topic is "managed" if the gateway applies its cleanup.policy (managed.go).
//   - A config for the format or for rewriting is "declared" if a client has set it, and not a default (declared.go).
//   - To "sample" a topic is to read a few of its messages, to find a format that the journal lacks (sample.go).
//   - "admin is held" on a function means that its caller must hold the lock Catalog.admin.
//
// # Identity
//
// A topic ID stays with the Iggy topic that has the same number and creation time, created_at. But Iggy 0.8 changes a
// topic's created_at at its first restart after the creation. Across that restart, the gateway can mistake a recreated
// topic of the same name for the old one if the two were created within a minute, or within a second if the gateway
// lacks the permission read_servers.
//
// While a topic is absent, Kafka clients see it as unknown, and the journal keeps its state. Transaction markers for it
// wait in the journal. The state is removed when the topic is deleted from a stream that the gateway can read. A new
// topic of the same name inherits nothing.
//
//   - If a topic of Iggy 0.8 is renamed before the gateway has seen its new created_at, it is hidden as ambiguous.
//     Restore its name until it has been served, or discard the kept state.
//   - Before Iggy 0.10, records can reach a recreated topic although their producer gets an error. The same holds when
//     one stream gets another's name.
package catalog
