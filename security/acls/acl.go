package acls

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
)

// maxACLSize bounds the total size of an ACL's strings, in bytes. It is far
// more than resource and principal names need.
const maxACLSize = 4096

// lastOperation is TWO_PHASE_COMMIT (KIP-939), the highest operation in Kafka 4.4. Package kmsg has
// no constant for it.
const lastOperation = kmsg.ACLOperation(15)

// knownOrZero returns v if it is in [0, last], and otherwise 0, which is Kafka's
// UNKNOWN.
func knownOrZero[T ~int8](v, last T) T {
	if v < 0 || v > last {
		return 0
	}
	return v
}

// principalOf parses an ACL's principal.
func principalOf(acl security.ACL) security.Principal {
	kind, name, _ := strings.Cut(acl.Principal, ":")
	return security.Principal{Type: kind, Name: name}
}

// check validates a new ACL, with the same messages and order of checks as
// Kafka.
func check(acl security.ACL) error {
	invalid := func(format string, args ...any) error { return security.Refuse(kerr.InvalidRequest, format, args...) }
	isCluster := acl.Type == kmsg.ACLResourceTypeCluster
	// In each enum below, the lowest values are UNKNOWN, ANY and, for pattern types, MATCH. None of
	// those is valid in an ACL. Each call of knownOrZero passes the highest valid value.
	switch t := knownOrZero(acl.Type, kmsg.ACLResourceTypeUser); {
	case isCluster && acl.Name != security.ClusterName:
		return invalid("The only valid name for the CLUSTER resource is %s", security.ClusterName)
	case acl.Name == "":
		return invalid("Invalid empty resource name")
	case t <= kmsg.ACLResourceTypeAny:
		return invalid("Invalid resourceType %s", t)
	}
	if p := knownOrZero(acl.Pattern, kmsg.ACLResourcePatternTypePrefixed); p < kmsg.ACLResourcePatternTypeLiteral {
		return invalid("Invalid patternType %s", p)
	}
	if op := knownOrZero(acl.Operation, lastOperation); op <= kmsg.ACLOperationAny {
		return invalid("Invalid operation %s", op)
	}
	if p := knownOrZero(acl.Permission, kmsg.ACLPermissionTypeAllow); p <= kmsg.ACLPermissionTypeAny {
		return invalid("Invalid permissionType %s", p)
	}
	return checkTexts(acl, invalid)
}

// checkTexts validates an ACL's resource name, principal and host. invalid builds the error.
func checkTexts(acl security.ACL, invalid func(string, ...any) error) error {
	size := 0
	for _, text := range []string{acl.Name, acl.Principal, acl.Host} {
		size += len(text)
		if !utf8.ValidString(text) {
			return invalid("%q is not UTF-8", text)
		}
	}
	switch {
	case size > maxACLSize:
		return invalid("The ACL's resource name, principal and host total %d bytes; the limit is %d", size, maxACLSize)
	case !strings.Contains(acl.Principal, ":"):
		return invalid("Could not parse principal from `%s` (no colon is present separating the principal type from the principal name)", acl.Principal)
	case acl.Host == "":
		return invalid("Host pattern cannot be null or empty")
	case strings.Contains(acl.Host, "/"):
		if _, problem := parseNetwork(acl.Host); problem != "" {
			return invalid("Invalid CIDR notation '%s': %s", acl.Host, problem)
		}
	}
	return nil
}

// Compare orders ACLs by resource, and then by principal, host, operation and
// permission.
func Compare(a, b security.ACL) int {
	return cmp.Or(
		cmp.Compare(a.Type, b.Type),
		cmp.Compare(a.Name, b.Name),
		cmp.Compare(a.Pattern, b.Pattern),
		cmp.Compare(a.Principal, b.Principal),
		cmp.Compare(a.Host, b.Host),
		cmp.Compare(a.Operation, b.Operation),
		cmp.Compare(a.Permission, b.Permission),
	)
}
