package host

import "github.com/iggykafka/gateway/coordinator"

// OnUnknownMember sets a function that is called just before a consumer is told that its group does not know it. That
// response is how a consumer learns that a restart has lost its group. The transaction coordinator uses the function
// to find out until when a consumer may have been reading with its old membership.
//
// If this run has restored any group with unconfirmed members (unconfirmed.go), the function is also called before each
// FENCED_MEMBER_EPOCH, in whichever group.
//
// Call OnUnknownMember before the first request. notify must not block.
func (c *Host) OnUnknownMember(notify func(group string)) { c.onUnknownMember = notify }

// reportIfUnknown is deferred by each call whose response can tell a consumer that its group does not know it. code
// points to the error code in that call's result.
func (c *Host) reportIfUnknown(group, member string, code *coordinator.Code) {
	unknown := *code == coordinator.UnknownMemberID || *code == coordinator.GroupIDNotFound
	// A client that chooses its member ID keeps it for life, so an outdated group knows the ID, but not the epoch.
	outdated := *code == coordinator.FencedMemberEpoch && c.restoredUnconfirmed.Load()
	if (unknown || outdated) && member != "" && c.onUnknownMember != nil {
		c.onUnknownMember(group)
	}
}
