package acls

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
)

// This file indexes ACLs for authorization checks: by resource type, then by resource pattern (a
// literal name or a prefix), then by principal. A check looks up the patterns that match the
// resource, and combines the operations that their ACLs allow and deny, which are bit sets.
// The type rules holds the ACLs of one pattern and principal, and the type sets holds their bit sets.

// The wildcards for an ACL's resource name and host.
const (
	anyName = "*"
	anyHost = "*"
)

// anyPrincipal is the wildcard principal.
var anyPrincipal = security.User("*")

// pattern holds the ACLs of one resource pattern.
type pattern struct {
	name     string
	prefixed bool
	rules    map[security.Principal]*rules
	// nextShorter links a prefixed pattern to the longest other pattern that is a prefix of it.
	nextShorter *pattern
}

// operationsFor returns the operations that the pattern's ACLs allow and deny for a
// client.
func (p *pattern) operationsFor(c *client) sets {
	return p.rules[c.principal].operationsFor(c).union(p.rules[anyPrincipal].operationsFor(c))
}

// resources holds the patterns of one resource type.
type resources struct {
	literal  map[string]*pattern
	prefixed []*pattern // sorted by name
	// byPrincipal lists, for each principal, the patterns that have ACLs for it.
	byPrincipal map[security.Principal][]*pattern
}

// index is an immutable lookup structure for a list of ACLs.
type index struct {
	types [kmsg.ACLResourceTypeUser + 1]resources
}

// newIndex indexes a list of distinct ACLs.
func newIndex(acls []security.ACL) *index {
	ix := &index{}
	var prefixes [len(ix.types)]map[string]*pattern
	for i := range ix.types {
		prefixes[i] = map[string]*pattern{}
		ix.types[i] = resources{literal: map[string]*pattern{}, byPrincipal: map[security.Principal][]*pattern{}}
	}
	for _, acl := range acls {
		r := &ix.types[acl.Type]
		names := r.literal
		prefixed := acl.Pattern == kmsg.ACLResourcePatternTypePrefixed
		if prefixed {
			names = prefixes[acl.Type]
		}
		p := names[acl.Name]
		if p == nil {
			p = &pattern{name: acl.Name, prefixed: prefixed, rules: make(map[security.Principal]*rules, 1)}
			names[acl.Name] = p
		}
		principal := principalOf(acl)
		if p.rules[principal] == nil {
			p.rules[principal] = &rules{}
			r.byPrincipal[principal] = append(r.byPrincipal[principal], p)
		}
		p.rules[principal].add(acl)
	}
	for i, names := range prefixes {
		ix.types[i].link(names)
	}
	return ix
}

// link sorts the prefixed patterns and sets their nextShorter links.
func (r *resources) link(names map[string]*pattern) {
	r.prefixed = slices.SortedFunc(maps.Values(names), func(a, b *pattern) int { return cmp.Compare(a.name, b.name) })
	for i, p := range r.prefixed {
		if i > 0 {
			p.nextShorter = longestPrefix(r.prefixed[i-1], p.name)
		}
	}
}

// longestPrefix follows the nextShorter links from p, and returns the first pattern
// that is a prefix of name, which may be p itself. It returns nil if there is none.
func longestPrefix(p *pattern, name string) *pattern {
	for p != nil && !strings.HasPrefix(name, p.name) {
		p = p.nextShorter
	}
	return p
}

// prefix returns the longest prefixed pattern that matches a name, or nil. Following its
// nextShorter links gives all other matches.
//
// A binary search finds the last pattern that sorts at or before the name. Every match is that
// pattern or a prefix of it, because any string that sorts between a prefix and the name also
// begins with that prefix. So it is enough to follow that pattern's nextShorter links.
func (r *resources) prefix(name string) *pattern {
	i, found := slices.BinarySearchFunc(r.prefixed, name, func(p *pattern, name string) int { return cmp.Compare(p.name, name) })
	switch {
	case found:
		return r.prefixed[i]
	case i == 0:
		return nil
	}
	return longestPrefix(r.prefixed[i-1], name)
}

// authorize reports whether an operation is allowed. It returns allowIfNoACL if
// no ACL matches the resource.
func (ix *index) authorize(c *client, op kmsg.ACLOperation, resource security.Resource, allowIfNoACL bool) bool {
	if resource.Type < 0 || int(resource.Type) >= len(ix.types) {
		return allowIfNoACL
	}
	r := &ix.types[resource.Type]
	var ops sets
	matched := false
	if p := r.literal[resource.Name]; p != nil {
		ops, matched = ops.union(p.operationsFor(c)), true
	}
	if p := r.literal[anyName]; p != nil {
		ops, matched = ops.union(p.operationsFor(c)), true
	}
	for p := r.prefix(resource.Name); p != nil; p = p.nextShorter {
		ops, matched = ops.union(p.operationsFor(c)), true
	}
	if !matched {
		return allowIfNoACL
	}
	wanted := setOf(op) // the bit of op
	return ops.denied&wanted == 0 && ops.allowed&wanted != 0
}

// probeName is an arbitrary resource name that authorizeAny checks first. Kafka uses the same one.
const probeName = "hardcode"

// authorizeAny reports whether the operation is allowed on at least one resource of a type, like
// Kafka's Authorizer.authorizeByResourceType. It first checks probeName, which stands for the
// names that only wildcard ACLs match. It then looks for a pattern that allows the operation and is
// not overridden by a denial. As in Kafka, that search ignores implied operations, such as DESCRIBE
// for an ACL that allows READ.
func (ix *index) authorizeAny(c *client, op kmsg.ACLOperation, resourceType kmsg.ACLResourceType, allowIfNoACL bool) bool {
	if ix.authorize(c, op, security.Resource{Type: resourceType, Name: probeName}, allowIfNoACL) {
		return true
	}
	if resourceType < 0 || int(resourceType) >= len(ix.types) {
		return false
	}
	r, wanted := &ix.types[resourceType], setOf(op)
	if p := r.literal[anyName]; p != nil {
		switch ops := p.operationsFor(c); {
		case ops.denied&wanted != 0:
			return false
		case ops.explicit&wanted != 0:
			return true
		}
	}
	grants := func(p *pattern) bool {
		return p.operationsFor(c).explicit&wanted != 0 && !r.fullyDenied(c, wanted, p)
	}
	return slices.ContainsFunc(r.byPrincipal[c.principal], grants) || slices.ContainsFunc(r.byPrincipal[anyPrincipal], grants)
}

// fullyDenied reports whether an equal or wider pattern denies the operation on
// everything that p matches.
func (r *resources) fullyDenied(c *client, wanted operationSet, p *pattern) bool {
	if !p.prefixed && p.operationsFor(c).denied&wanted != 0 {
		return true
	}
	for wider := r.prefix(p.name); wider != nil; wider = wider.nextShorter {
		if wider.operationsFor(c).denied&wanted != 0 {
			return true
		}
	}
	return false
}
