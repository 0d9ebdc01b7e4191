package cli

import (
	"fmt"
	"slices"
	"strings"
)

// This file finds flags of the "acls" commands that probably miss their target. They only cause
// warnings, because a plugin's authorizer may know other types of principals, and a name may contain
// a *.

// warnings returns the warnings that follow from the flags alone.
func (f *aclFlags) warnings() (warnings []string) {
	add := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	for _, principal := range slices.Concat(f.allow.principals, f.deny.principals) {
		kind, name, _ := strings.Cut(principal, ":")
		switch {
		case !strings.EqualFold(kind, "User"):
			add("%s is a principal of the type %q, not a user; for the user of that name, write User:%[1]s", principal, kind)
		case kind != "User":
			add("principal types are case-sensitive; write User:%s", name)
		}
		if name != "*" && strings.Contains(name, "*") {
			add("the * in %s is no wildcard; name each user, or write User:* for all", principal)
		}
	}
	names := slices.Concat(f.topics, f.groups, f.transactionalIDs)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		switch {
		case name == "*" && f.pattern == "prefixed":
			add("* is no wildcard with --resource-pattern-type prefixed; for every name, omit that flag")
		case name != "*" && strings.Contains(name, "*"):
			add("the * in %s is no wildcard; for a prefix, omit the * and use --resource-pattern-type prefixed", name)
		}
	}
	return warnings
}

// deletionWarning returns a warning if the filter deletes fewer of the existing ACLs than it seems
// to, or else "".
func (f *aclFlags) deletionWarning(existing aclRows) string {
	switch {
	case slices.ContainsFunc(existing, f.missedByWildcard):
		return "in a filter, * is no wildcard and matches only the ACLs for *, so those for other names stay; to match every name, omit that flag"
	case !slices.ContainsFunc(existing, f.matches):
		return `no ACL matches, so nothing is deleted; see "acls list"`
	}
	return ""
}

// missedByWildcard reports whether the filter misses an ACL that it would match if its * stood for
// every name.
func (f *aclFlags) missedByWildcard(r aclRow) bool {
	if f.matches(r) || !slices.Contains(f.resources(), aclRow{ResourceType: r.ResourceType, ResourceName: "*"}) {
		return false
	}
	r.ResourceName = "*"
	return f.matches(r)
}
