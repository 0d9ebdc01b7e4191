// Package acls is the authorizer that uses access control lists, like Kafka's
// StandardAuthorizer (KIP-11, KIP-290, KIP-679, KIP-1276).
//
// This package is for programs that list their modules themselves, instead of gateway.Security(). Only [Candidate],
// [Config] and the names that the manual shows are promised to stay.
//
// An ACL allows or denies one operation, for a principal and a host, on the
// resources that its pattern matches: one name, all names with a prefix, or,
// with the literal name "*", all resources of a type. An ACL applies to a
// request if it matches the resource, names the principal or User:*, and names
// the client's address, a network that contains it, or any host. Among the ACLs
// that apply:
//
//   - If one denies the operation or ALL, access is denied.
//   - Otherwise, if one allows the operation or ALL, access is allowed.
//     Allowing READ, WRITE, DELETE or ALTER implies DESCRIBE, and ALTER_CONFIGS
//     implies DESCRIBE_CONFIGS. Denials imply nothing.
//   - Otherwise access is denied, unless authorization.allow_if_no_acl is set
//     and no ACL at all matches the resource.
//
// The backend stores each ACL as a named metadata value (backend.Entries) of the kind "acl". Checks
// use an in-memory index, so they are not slowed down by ACLs for other names. A change updates only
// its own part of the index, and checks see all of the change or none.
package acls
