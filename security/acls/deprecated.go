package acls

import (
	"github.com/iggykafka/gateway/core/security"
)

// Chooses is the former name of [Matches].
//
// Deprecated: Use [Matches].
func Chooses(f security.ACLFilter, acl security.ACL) bool { return Matches(f, acl) }
