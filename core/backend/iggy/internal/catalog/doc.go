// Package catalog maps Kafka topics to Iggy topics: their names, ids and configs.
//
// The catalog caches the server's list of topics. A known topic is served from the cache,
// also while Iggy is unreachable. An unknown one causes a refresh, because native clients
// can create, change and delete topics at any time. What the journal stores about a topic follows
// its identity (identity.go), and is kept while the topic is merely absent (kept.go).
// Refreshes go on while Iggy creates or deletes partitions (locks.go).
//
// Among several active gateways, only the controller has a [Catalog]. Its [Publisher] stores the
// topics in the journal, and every gateway reads them from there through a [Subscriber].
//
// # Identity
//
// Topic IDs follow a topic's number and created_at, which Iggy 0.8 changes at its first restart. Across that
// restart, the gateway can mistake a recreated topic of the same name for the old one if they were created
// within a minute, or a second without read_servers. Markers for an absent topic wait in the journal.
//
// While a topic is out of reach, Kafka clients see it as unknown, and the journal keeps its state. The state
// goes when the topic is deleted from a stream that the gateway can read. A new topic of the same name inherits
// nothing.
//
//   - If a topic of Iggy 0.8 is renamed before the gateway has seen its new created_at, it is hidden as
//     ambiguous. Restore its name until it has been served, or discard the kept state.
//   - Before 0.10, records can reach a recreated topic although their producer gets an error. The same holds
//     when one stream gets another's name.
package catalog
