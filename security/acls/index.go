package acls

import (
	"cmp"
	"slices"
	"strings"
	"sync"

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

// index is a lookup structure for a set of ACLs. It is safe for concurrent use.
type index struct {
	mu    sync.RWMutex
	types [kmsg.ACLResourceTypeUser + 1]resources
}

// newIndex indexes a list of distinct ACLs.
func newIndex(acls []security.ACL) *index {
	ix := &index{}
	for i := range ix.types {
		ix.types[i] = resources{literal: map[string]*pattern{}, byPrincipal: map[security.Principal][]*pattern{}}
	}
	ix.change(acls, false)
	return ix
}

// change adds ACLs that the index does not have, or removes some that it has.
func (ix *index) change(acls []security.ACL, remove bool) {
	sorted := slices.SortedFunc(slices.Values(acls), Compare) // so that a new index only appends prefixes
	ix.mu.Lock()
	defer ix.mu.Unlock()
	for _, acl := range sorted {
		if remove {
			ix.types[acl.Type].remove(acl)
		} else {
			ix.types[acl.Type].add(acl)
		}
	}
}

func (r *resources) add(acl security.ACL) {
	p, principal := r.patternOf(acl), principalOf(acl)
	if p.rules[principal] == nil {
		p.rules[principal] = &rules{}
		r.byPrincipal[principal] = append(r.byPrincipal[principal], p)
	}
	p.rules[principal].set(acl, true)
}

func (r *resources) remove(acl security.ACL) {
	p, principal := r.patternOf(acl), principalOf(acl)
	p.rules[principal].set(acl, false)
	if !p.rules[principal].empty() {
		return
	}
	delete(p.rules, principal)
	at := slices.Index(r.byPrincipal[principal], p)
	r.byPrincipal[principal] = slices.Delete(r.byPrincipal[principal], at, at+1)
	if len(r.byPrincipal[principal]) == 0 {
		delete(r.byPrincipal, principal)
	}
	switch {
	case len(p.rules) > 0:
	case p.prefixed:
		i, _ := r.search(p.name)
		r.prefixed = slices.Delete(r.prefixed, i, i+1)
		r.link(i, p.name)
	default:
		delete(r.literal, p.name)
	}
}

// patternOf returns an ACL's pattern, and adds it if it is new.
func (r *resources) patternOf(acl security.ACL) *pattern {
	if acl.Pattern != kmsg.ACLResourcePatternTypePrefixed {
		if r.literal[acl.Name] == nil {
			r.literal[acl.Name] = &pattern{name: acl.Name, rules: map[security.Principal]*rules{}}
		}
		return r.literal[acl.Name]
	}
	i, found := r.search(acl.Name)
	if !found {
		r.prefixed = slices.Insert(r.prefixed, i, &pattern{name: acl.Name, prefixed: true, rules: map[security.Principal]*rules{}})
		r.link(i, acl.Name)
	}
	return r.prefixed[i]
}

// search returns the position of a name among the prefixed patterns.
func (r *resources) search(name string) (i int, found bool) {
	return slices.BinarySearchFunc(r.prefixed, name, func(p *pattern, name string) int { return cmp.Compare(p.name, name) })
}

// link updates the nextShorter links after the pattern named prefix has been added or removed at position i. Only the
// patterns that begin with prefix are affected. The list is sorted, so they are adjacent, from position i on.
func (r *resources) link(i int, prefix string) {
	for ; i < len(r.prefixed) && strings.HasPrefix(r.prefixed[i].name, prefix); i++ {
		p := r.prefixed[i]
		p.nextShorter = nil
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
	i, found := r.search(name)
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
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return ix.authorizeLocked(c, op, resource, allowIfNoACL)
}

func (ix *index) authorizeLocked(c *client, op kmsg.ACLOperation, resource security.Resource, allowIfNoACL bool) bool {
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
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	if ix.authorizeLocked(c, op, security.Resource{Type: resourceType, Name: probeName}, allowIfNoACL) {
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
