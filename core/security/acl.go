package security

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ACL is one entry of an access control list (KIP-11, KIP-290).
type ACL struct {
	Type    kmsg.ACLResourceType
	Pattern kmsg.ACLResourcePatternType // literal or prefixed
	Name    string                      // "*" with a literal pattern matches every resource of the type
	// Principal is "Type:name"; "User:*" means everybody.
	Principal string
	// Host is an address, or "*" for all.
	Host       string
	Operation  kmsg.ACLOperation
	Permission kmsg.ACLPermissionType
}

// ACLFilter selects ACLs. A nil string field matches every value, as does an enum field set to ANY.
// The pattern type MATCH selects every ACL that applies to the resource called Name, including
// prefixed and wildcard ACLs.
type ACLFilter struct {
	Type       kmsg.ACLResourceType
	Pattern    kmsg.ACLResourcePatternType
	Name       *string
	Principal  *string
	Host       *string
	Operation  kmsg.ACLOperation
	Permission kmsg.ACLPermissionType
}

// ACLs manages an authorizer's ACLs for the APIs DescribeAcls, CreateAcls and DeleteAcls. If a
// method returns a *[Refusal] or a *kerr.Error, the client receives its code and message. Any other
// error is treated as a backend error, which package errcode maps to a Kafka error code. Creations
// and deletions are in effect when the call returns.
type ACLs interface {
	// DescribeACLs returns the ACLs that match the filter, sorted.
	DescribeACLs(ctx context.Context, filter ACLFilter) ([]ACL, error)
	// CreateACLs adds ACLs and returns one error per ACL, nil for success. Adding an ACL that
	// already exists succeeds.
	CreateACLs(ctx context.Context, acls []ACL) []error
	// DeleteACLs removes the ACLs that match the filters, and returns one result per filter.
	DeleteACLs(ctx context.Context, filters []ACLFilter) []DeletedACLs
}

// DeletedACLs is the result for one filter of DeleteACLs: the ACLs that it matched, or in Err the
// reason why the whole filter failed.
type DeletedACLs struct {
	ACLs []ACL
	Err  error
}

// Validate returns INVALID_REQUEST if the filter has an unknown resource type, pattern type, operation
// or permission type.
func (f ACLFilter) Validate() error {
	const twoPhaseCommit = 15 // the last operation of Kafka 4.4
	switch {
	case f.Type < kmsg.ACLResourceTypeAny, f.Type > kmsg.ACLResourceTypeUser,
		f.Pattern < kmsg.ACLResourcePatternTypeAny, f.Pattern > kmsg.ACLResourcePatternTypePrefixed:
		return Refuse(kerr.InvalidRequest, "Unknown patternFilter.")
	case f.Operation < kmsg.ACLOperationAny, f.Operation > twoPhaseCommit,
		f.Permission < kmsg.ACLPermissionTypeAny, f.Permission > kmsg.ACLPermissionTypeAllow:
		return Refuse(kerr.InvalidRequest, "Unknown entryFilter.")
	}
	return nil
}
