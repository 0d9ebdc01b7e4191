package acls

import (
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
)

// This file reduces the ACLs of one resource pattern and one principal to bit sets of allowed and
// denied operations, so that an authorization check needs only a few bitwise operations.

// operationSet is a set of operations: bit n for the operation with the number n.
type operationSet uint32

// allOperations is every operation, including those that this package does not know.
const allOperations = ^operationSet(0)

// setOf returns the set that contains just op. It is empty if op is out of range.
func setOf(op kmsg.ACLOperation) operationSet {
	if op < 0 {
		return 0
	}
	return 1 << op
}

// implied returns op and the operations that come with it. For example, an ACL that allows READ
// also allows DESCRIBE.
func implied(op kmsg.ACLOperation) operationSet {
	switch op {
	case kmsg.ACLOperationAll:
		return allOperations
	case kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationDelete, kmsg.ACLOperationAlter:
		return setOf(op) | setOf(kmsg.ACLOperationDescribe)
	case kmsg.ACLOperationAlterConfigs:
		return setOf(op) | setOf(kmsg.ACLOperationDescribeConfigs)
	}
	return setOf(op)
}

// sets holds the operations that some ACLs allow and deny.
type sets struct {
	allowed  operationSet // including implied operations
	explicit operationSet // allowed explicitly or by ALL, without implied operations
	denied   operationSet
}

// hostACLs holds the ACLs of one pattern, principal and host.
type hostACLs struct {
	// allows and denies record which ACLs exist: each ACL sets the bit of its operation. The embedded sets are
	// derived from them, by expanding ALL and adding the implied operations.
	allows, denies operationSet
	sets
}

// set adds or removes an ACL.
func (h *hostACLs) set(acl security.ACL, present bool) {
	listed := &h.allows
	if acl.Permission == kmsg.ACLPermissionTypeDeny {
		listed = &h.denies
	}
	*listed &^= setOf(acl.Operation)
	if present {
		*listed |= setOf(acl.Operation)
	}
	h.sets = sets{explicit: expandAll(h.allows), denied: expandAll(h.denies)}
	for op := range lastOperation + 1 {
		if h.allows&setOf(op) != 0 {
			h.allowed |= implied(op)
		}
	}
}

func (h *hostACLs) empty() bool { return h.allows|h.denies == 0 }

// expandAll returns every operation if the set has ALL, and otherwise the set.
func expandAll(s operationSet) operationSet {
	if s&setOf(kmsg.ACLOperationAll) != 0 {
		return allOperations
	}
	return s
}

// union returns the combined effect of two groups of ACLs: the union of each of their sets.
func (s sets) union(other sets) sets {
	return sets{s.allowed | other.allowed, s.explicit | other.explicit, s.denied | other.denied}
}

// rules holds the ACLs of one pattern for one principal, by host.
type rules struct {
	// anyHost is for the ACLs with the host "*", and byHost for those with a specific host.
	anyHost hostACLs
	byHost  []hostPermissions
}

// hostPermissions holds the operations allowed and denied for one IP address or network.
type hostPermissions struct {
	host
	hostACLs
}

// set adds or removes an ACL.
func (r *rules) set(acl security.ACL, present bool) {
	if acl.Host == anyHost {
		r.anyHost.set(acl, present)
		return
	}
	i := slices.IndexFunc(r.byHost, func(h hostPermissions) bool { return h.text == acl.Host })
	if i < 0 {
		i = len(r.byHost)
		r.byHost = append(r.byHost, hostPermissions{host: newHost(acl.Host)})
	}
	r.byHost[i].set(acl, present)
	if r.byHost[i].empty() {
		r.byHost = slices.Delete(r.byHost, i, i+1)
	}
}

func (r *rules) empty() bool { return r.anyHost.empty() && len(r.byHost) == 0 }

// operationsFor returns the operations allowed and denied for a client's address. If r is nil,
// the sets are empty.
func (r *rules) operationsFor(c *client) sets {
	if r == nil {
		return sets{}
	}
	s := r.anyHost.sets
	for i := range r.byHost {
		if h := &r.byHost[i]; h.matches(c.host, c.parsed()) {
			s = s.union(h.sets)
		}
	}
	return s
}

// client is the principal and IP address whose access is being checked. host is the address as
// text. It is parsed only when an ACL names a specific host; isParsed records that this was done.
type client struct {
	principal security.Principal
	host      string
	address   netip.Addr
	isParsed  bool
}

// parsed returns the client's IP address, or the zero Addr if c.host is not one.
func (c *client) parsed() netip.Addr {
	if !c.isParsed {
		c.isParsed = true
		if a, err := netip.ParseAddr(c.host); err == nil {
			c.address = a.Unmap().WithZone("")
		}
	}
	return c.address
}
