package fetch

import (
	"cmp"
	"context"
	"slices"
)

// This file connects one Fetch request to its fetch session (KIP-227). A session's partition is
// "pending" if it may have something new for the client, and "idle" otherwise. A request creates
// entries (its per-partition state) only for the pending partitions, in addPending. It serves them
// as it would without a session, and then updateSession writes the outcome back to the session.

// addPending adds the session's pending partitions to the request's entries.
func (fs *fetchState) addPending(ctx context.Context) {
	pending, closed := fs.session.takePending()
	fs.respondNow = fs.respondNow || closed // do not wait for records if the session was closed
	firstNew := len(fs.entries)
	fs.entries = slices.Grow(fs.entries, len(pending))
	for _, p := range pending {
		fs.addEntry(p)
	}
	fs.resolve(ctx, firstNew) // look up and authorize the topics of the new entries
}

// addEntry adds an entry for a partition of the session, unless the partition has one.
func (fs *fetchState) addEntry(p *sessionPartition) {
	// The requests of a session are numbered. p.lastFetch and t.lastFetch are the last requests
	// that added p and t. t is nil if the client has removed p from the session.
	t, thisFetch := p.topic, fs.session.fetches
	if t == nil || p.lastFetch == thisFetch {
		return
	}
	if t.lastFetch != thisFetch {
		t.lastFetch, t.index = thisFetch, len(fs.topics)
		fs.topics = append(fs.topics, topic{key: t.key, inSession: t})
	}
	p.lastFetch = thisFetch
	fs.entries = append(fs.entries, entry{topic: t.index, requested: p.requested, inSession: p})
}

// addTopicIfChanged adds entries for all of the session's partitions of a topic, if the topic's lookup
// failed, or the topic was recreated or has a new leader epoch. The response must report such a
// change for idle partitions too.
func (fs *fetchState) addTopicIfChanged(t topic) {
	if t.err == nil && t.current == t.inSession.lastSeen {
		return
	}
	t.inSession.lastSeen = t.current
	for p := range t.inSession.partitions.values {
		p.unwatch()
		fs.addEntry(p)
	}
}

// idlePartitions returns how many partitions of the session have no entry in this request. Those
// have no error, so the request may wait for records in them.
func (fs *fetchState) idlePartitions() int {
	if fs.session == nil {
		return 0
	}
	return fs.session.size.partitions - len(fs.entries)
}

// sortByRank puts the entries into the order in which the session reads its partitions.
func (fs *fetchState) sortByRank() {
	slices.SortFunc(fs.entries, func(a, b entry) int { return cmp.Compare(a.inSession.rank, b.inSession.rank) })
}

// reserveResponse charges the memory budget for the partitions of an incremental response. A
// full request reserved that memory when it was decoded.
func (fs *fetchState) reserveResponse(ctx context.Context) error {
	if !isIncremental(fs.req) {
		return nil
	}
	// Each partition takes memory twice: as a response struct of at most perStruct bytes, and in
	// the encoding buffer, which may be twice as large as the encoded data.
	const perStruct = 256
	return fs.call.Reserve(ctx, int64(perStruct*len(fs.entries)+2*fs.overhead()))
}

// updateSession stores the outcome of the request in the session. For an incremental response, it
// drops the entries that would tell the client nothing new.
func (fs *fetchState) updateSession(incremental bool) {
	s, kept := fs.session, fs.entries[:0]
	s.reported = nil // will list the partitions of this response, in case throttling discards it
	for i := range fs.entries {
		e := &fs.entries[i]
		// current has the partition's offsets, and p.known those that were last sent to the client.
		p, current := e.inSession, fs.offsets(e)
		if e.code != 0 {
			p.unwatch()
		}
		// A partition becomes idle only if the client has read it all and the store will report its
		// next change.
		if !e.watched() || !fs.caughtUp(e) {
			s.markPending(p)
		}
		if e.exceedsQuota {
			s.moveToEnd(p) // even if the response is withheld, because the quota may never let this record through
		}
		// If throttling discards this response, session.retract restores this rank, which undoes the move below.
		p.rankIfWithheld = p.rank
		if len(e.records) > 0 {
			s.moveToEnd(p) // read it last next time, so that no partition starves
		}
		hasNews := e.code != 0 || e.diverging != nil || len(e.records) > 0 || current != p.known
		if hasNews || !incremental {
			p.known = current
			s.reported = append(s.reported, p)
			kept = append(kept, *e)
		}
	}
	fs.entries = kept
}

// caughtUp reports whether the client has everything that it may read of a partition.
func (fs *fetchState) caughtUp(e *entry) bool {
	end := e.bounds.End
	if fs.readCommitted {
		end = fs.lastStable(e)
	}
	return e.diverging == nil && e.available == 0 && e.requested.FetchOffset >= end
}
