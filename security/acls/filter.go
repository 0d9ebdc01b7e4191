package acls

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
)

// This file matches ACLs against the filters of DescribeAcls and DeleteAcls requests.

// Matches reports whether a filter matches an ACL, like Kafka's AclBindingFilter.matches. Every
// field of the filter must match. A field that is nil or ANY matches every value.
func Matches(f security.ACLFilter, acl security.ACL) bool {
	return (f.Type == kmsg.ACLResourceTypeAny || f.Type == acl.Type) &&
		matchesPattern(f, acl) &&
		(f.Principal == nil || *f.Principal == acl.Principal) &&
		(f.Host == nil || *f.Host == acl.Host) &&
		(f.Operation == kmsg.ACLOperationAny || f.Operation == acl.Operation) &&
		(f.Permission == kmsg.ACLPermissionTypeAny || f.Permission == acl.Permission)
}

// matchesPattern reports whether the filter's pattern type and resource name match those of an ACL.
// The filter's pattern type decides how names are compared:
//
//   - LITERAL and PREFIXED match ACLs of that pattern type that have exactly the filter's name.
//   - ANY matches ACLs of either pattern type that have exactly the filter's name.
//   - MATCH matches every ACL that applies to the resource with the filter's name: one with that
//     name, a prefixed one whose name is a prefix of it, or a literal one with the wildcard "*".
//
// A filter without a name matches all names.
func matchesPattern(f security.ACLFilter, acl security.ACL) bool {
	wantsAllApplying := f.Pattern == kmsg.ACLResourcePatternTypeMatch
	switch {
	case f.Pattern != kmsg.ACLResourcePatternTypeAny && !wantsAllApplying && f.Pattern != acl.Pattern:
		return false
	case f.Name == nil || *f.Name == acl.Name:
		return true
	case !wantsAllApplying:
		return false
	case acl.Pattern == kmsg.ACLResourcePatternTypePrefixed:
		return strings.HasPrefix(*f.Name, acl.Name)
	}
	return acl.Name == anyName // the wildcard "*"
}
