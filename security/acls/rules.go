package acls

import (
	"net/netip"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
)

// This file reduces the ACLs of one resource pattern and one principal to bit sets of allowed and
// denied operations, so that an authorization check needs only a few bitwise operations.

// set is a set of operations: bit n for the operation with the number n.
type set uint32

// all is every operation, including those that this package does not know.
const all = ^set(0)

// only returns the set that contains just op. It is empty if op is out of range.
func only(op kmsg.ACLOperation) set {
	if op < 0 {
		return 0
	}
	return 1 << op
}

// implied returns the operations that are allowed by an ACL that allows op.
func implied(op kmsg.ACLOperation) set {
	switch op {
	case kmsg.ACLOperationAll:
		return all
	case kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationDelete, kmsg.ACLOperationAlter:
		return only(op) | only(kmsg.ACLOperationDescribe)
	case kmsg.ACLOperationAlterConfigs:
		return only(op) | only(kmsg.ACLOperationDescribeConfigs)
	}
	return only(op)
}

// sets holds the operations that some ACLs allow and deny.
type sets struct {
	allowed set // including implied operations
	named   set // allowed explicitly or by ALL, without implied operations
	denied  set
}

func (s *sets) add(acl security.ACL) {
	named := only(acl.Operation)
	if acl.Operation == kmsg.ACLOperationAll {
		named = all
	}
	if acl.Permission == kmsg.ACLPermissionTypeDeny {
		s.denied |= named
		return
	}
	s.allowed |= implied(acl.Operation)
	s.named |= named
}

// and returns the combined effect of two groups of ACLs: the union of each of their sets.
func (s sets) and(other sets) sets {
	return sets{s.allowed | other.allowed, s.named | other.named, s.denied | other.denied}
}

// rules holds the ACLs of one pattern for one principal, by host.
type rules struct {
	// anywhere is for the ACLs with the host "*", and from for those with a specific host.
	anywhere sets
	from     []hostSets
}

type hostSets struct {
	host
	sets
}

func (r *rules) add(acl security.ACL) {
	if acl.Host == anyHost {
		r.anywhere.add(acl)
		return
	}
	for i := range r.from {
		if r.from[i].text == acl.Host {
			r.from[i].add(acl)
			return
		}
	}
	h := hostSets{host: newHost(acl.Host)}
	h.add(acl)
	r.from = append(r.from, h)
}

// of returns the operations allowed and denied for a client's address. A nil r
// has none.
func (r *rules) of(from *client) sets {
	if r == nil {
		return sets{}
	}
	s := r.anywhere
	for i := range r.from {
		if h := &r.from[i]; h.matches(from.host, from.parsed()) {
			s = s.and(h.sets)
		}
	}
	return s
}

// client is the principal and IP address whose access is being checked. host is the address as
// text. It is parsed only when an ACL names a specific host; tried records that this was done.
type client struct {
	principal security.Principal
	host      string
	address   netip.Addr
	tried     bool
}

func (c *client) parsed() netip.Addr {
	if !c.tried {
		c.tried = true
		if a, err := netip.ParseAddr(c.host); err == nil {
			c.address = a.Unmap().WithZone("")
		}
	}
	return c.address
}
