// Package quotas enforces client quotas as Kafka does: bytes produced and
// fetched (KIP-13), request time (KIP-124), partitions created and deleted
// (KIP-599), and connections per IP address (KIP-612).
//
// # Precedence
//
// A quota is set for a user, a client ID, both together, or the default of
// either (KIP-55). [Quotas] stores them in the backend, and kafka-configs
// manages them (KIP-546). The first match in this list applies:
//
//  1. user and client ID
//  2. user and default client ID
//  3. user
//  4. default user and client ID
//  5. default user and default client ID
//  6. default user
//  7. client ID
//  8. default client ID
//  9. the gateway's configuration
//
// Usage is counted in accounts. A user quota has one account per user, a client
// ID quota has one per client ID, and a quota for both has one per pair. So a
// user's quota covers all of that user's connections together, while the default
// user quota gives each user a separate account.
//
// # Throttling
//
// Usage is summed over the most recent windows, by default 11 windows of one
// second. A client above its quota is throttled until its rate would be back at
// the quota without further use. That takes sum/quota seconds, minus the time
// that the sum covers. The client's requests are not rejected. Responses carry
// the throttle time, and the connection is not read for that long (KIP-219). The
// request time quota throttles for at most one window.
//
// The quota on creating and deleting partitions uses a token bucket instead, so
// that such requests can be rejected. The bucket's capacity is the quota times
// the length of all windows together.
//
// # Memory
//
// Clients choose their client IDs, and could create any number of accounts, so
// quotas.max_accounts limits them. An account with no usage in any window is
// removed, which has no visible effect. At the limit, a user's new clients share
// up to 32 overflow accounts, one in each shard. If a shard has no overflow account
// left, the new clients of all further users share one account there.
//
// # Charges
//
// With the default windows, an idle client may use ten seconds' worth of a quota in one burst. For
// controller_mutation_rate, the burst is eleven seconds' worth, and a single request may take more than is left. The
// throttle time for a byte quota is not capped.
//
// Quotas do not count authentication, the time that a request spends waiting, or a Fetch response that is withheld
// because of the quota. Nor do they count the time that Produce, Fetch, commits, transactions and share groups spend
// in the store, which includes any recompression.
//
// These rules differ from Kafka's:
//
//   - An ip entity cannot be a host name.
//   - Usage from before a quota was set does not count.
//   - A connection that exceeds the connection rate is closed at once.
//   - A client whose quota prevents the automatic creation of a topic is also throttled.
package quotas
