package acls

import (
	"net/netip"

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

func (s *sets) add(acl security.ACL) {
	explicit := setOf(acl.Operation)
	if acl.Operation == kmsg.ACLOperationAll {
		explicit = allOperations
	}
	if acl.Permission == kmsg.ACLPermissionTypeDeny {
		s.denied |= explicit
		return
	}
	s.allowed |= implied(acl.Operation)
	s.explicit |= explicit
}

// union returns the combined effect of two groups of ACLs: the union of each of their sets.
func (s sets) union(other sets) sets {
	return sets{s.allowed | other.allowed, s.explicit | other.explicit, s.denied | other.denied}
}

// rules holds the ACLs of one pattern for one principal, by host.
type rules struct {
	// anyHost is for the ACLs with the host "*", and byHost for those with a specific host.
	anyHost sets
	byHost  []hostPermissions
}

// hostPermissions holds the operations allowed and denied for one IP address or network.
type hostPermissions struct {
	host
	sets
}

func (r *rules) add(acl security.ACL) {
	if acl.Host == anyHost {
		r.anyHost.add(acl)
		return
	}
	for i := range r.byHost {
		if r.byHost[i].text == acl.Host {
			r.byHost[i].add(acl)
			return
		}
	}
	h := hostPermissions{host: newHost(acl.Host)}
	h.add(acl)
	r.byHost = append(r.byHost, h)
}

// operationsFor returns the operations allowed and denied for a client's address. If r is nil,
// the sets are empty.
func (r *rules) operationsFor(c *client) sets {
	if r == nil {
		return sets{}
	}
	s := r.anyHost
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
