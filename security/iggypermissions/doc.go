// Package iggypermissions is the authorizer "iggy": a client has the permissions of the Iggy user
// with the same name. Iggy is the streaming server in which the gateway stores its topics.
//
// This package is for programs that list their modules themselves, instead of gateway.Security(). Only [Candidate],
// [Config] and the names that the manual shows are promised to stay.
//
// The gateway looks up users with its own Iggy account, which needs the permission read_users.
// Results are cached for [Config.CacheTime] and refreshed in the background before they expire, so
// that requests are authorized from memory. Unknown and inactive users are denied everything, as is
// a user who could not be looked up.
//
// While the server is unreachable, cached permissions stay valid for [Config.StaleTime]. Denying
// access instead would do harm: Kafka clients retry after an outage but treat a denial as fatal, so
// consumers would leave their groups. Outdated permissions give no access to topics meanwhile,
// because the topics are on the same server.
//
// Fixed tables (topicRules and otherRules) map Iggy permissions to Kafka operations. kafka-acls can
// list the permissions; only Iggy's own tools can change them.
//
// Unauthenticated clients are denied, even if Iggy has a user named ANONYMOUS. A group's offsets are shown only
// for topics that the user can describe, and a mapped topic has the permissions of its stream. Cluster ALTER
// requires manage_users, because it allows creating SCRAM users with any name.
//
// Iggy names streams and topics by ID. This user can poll and send in topic 1 of stream 0:
//
//	iggy user create alice alice-secret --stream-permissions 0#1:poll_messages,send_messages
package iggypermissions
