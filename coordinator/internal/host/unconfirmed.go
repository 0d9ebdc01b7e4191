package host

// This file handles saved groups that may be outdated. Suppose that an operator tries the durable coordinator, goes back
// to memory, and later switches to durable again. The saved groups then list members whose clients have had other IDs
// since, so a running static member would be fenced by its own former ID. Some stores do not tell whether that has
// happened. Their groups may just as well be current, and must not lose their members on a guess.
//
// The members that are restored from such a store are therefore "unconfirmed", and the clients' requests decide:
//
//   - A request that names an unconfirmed member confirms it. It is an ordinary member from then on.
//   - A request from an unknown member, which claims to be in the group but is not, shows that the saved group is
//     outdated. The sessions of the members that are still unconfirmed end before that request is handled. Its sender
//     thus gets UNKNOWN_MEMBER_ID, and joins again without waiting for them.
//
// A client that joins as a new member proves nothing. Without any request, unconfirmed members time out as others do.

// MarkMembersUnconfirmed makes all restored members unconfirmed. Call it after the last [Host.Restore], and before
// [Host.Run].
func (c *Host) MarkMembersUnconfirmed() {
	for _, e := range c.entries() {
		c.lockEntry(e)
		if !e.machine.Idle() {
			e.unconfirmed = map[string]bool{}
			for _, member := range e.machine.MemberIDs() {
				e.unconfirmed[member] = true
			}
			c.restoredUnconfirmed.Store(true)
		}
		e.mu.Unlock()
	}
}

// settleUnconfirmed applies the two rules above. It is called before each request whose sender claims to be a member of
// the group already. The caller must hold no group's lock.
func (c *Host) settleUnconfirmed(group, sender string) {
	if !c.restoredUnconfirmed.Load() || sender == "" {
		return
	}
	e := c.lockGroup(group)
	if e == nil {
		return
	}
	if e.unconfirmed[sender] || e.machine.HasMember(sender) {
		delete(e.unconfirmed, sender)
		e.mu.Unlock()
		return
	}
	for member := range e.unconfirmed {
		e.machine.EndSession(c.clock.Now(), member)
	}
	e.unconfirmed = nil
	c.tickAndUnlock(e) // removes the members whose sessions have ended
}
