package fetch

import (
	"cmp"
	"context"
	"slices"
)

// admitPending adds the session's pending partitions to the request's entries.
func (w *fetchState) admitPending(ctx context.Context) {
	pending, closed := w.session.takePending()
	w.failed = w.failed || closed
	resolved := len(w.entries)
	w.entries = slices.Grow(w.entries, len(pending))
	for _, p := range pending {
		w.admit(p)
	}
	w.resolve(ctx, resolved)
}

// admit adds an entry for a partition of the session, unless it has one.
func (w *fetchState) admit(p *sessionPartition) {
	t, fetch := p.topic, w.session.fetches
	if t == nil || p.fetch == fetch {
		return
	}
	if t.fetch != fetch {
		t.fetch, t.index = fetch, len(w.topics)
		w.topics = append(w.topics, topic{key: t.key, cached: t})
	}
	p.fetch = fetch
	w.entries = append(w.entries, entry{topic: t.index, ask: p.ask, cached: p})
}

// admitIfChanged admits all partitions of a topic that has become unreadable, was recreated or
// has a new leader epoch.
func (w *fetchState) admitIfChanged(t topic) {
	if t.err == nil && t.leader == t.cached.leader {
		return
	}
	t.cached.leader = t.leader
	for p := range t.cached.partitions.values {
		p.unwatch()
		w.admit(p)
	}
}

// idle returns how many partitions of the session have no entry. All of them are readable.
func (w *fetchState) idle() int {
	if w.session == nil {
		return 0
	}
	return w.session.size.partitions - len(w.entries)
}

// sortByRank puts the entries into the session's order.
func (w *fetchState) sortByRank() {
	slices.SortFunc(w.entries, func(a, b entry) int { return cmp.Compare(a.cached.rank, b.cached.rank) })
}

// reserveResponse charges the memory budget for the partitions of an incremental response. A
// full request reserved that memory when it was decoded.
func (w *fetchState) reserveResponse(ctx context.Context) error {
	if !isIncremental(w.req) {
		return nil
	}
	// A partition is a struct first, and then part of a buffer of up to twice the encoded size.
	const perStruct = 256
	return w.call.Reserve(ctx, int64(perStruct*len(w.entries)+2*w.overhead()))
}

// settle stores the outcome of the request in the session. For an incremental response, it
// drops the entries that would tell the client nothing new.
func (w *fetchState) settle(incremental bool) {
	s, kept := w.session, w.entries[:0]
	s.reported = nil
	for i := range w.entries {
		e := &w.entries[i]
		p, now := e.cached, w.offsets(e)
		if e.code != 0 {
			p.unwatch()
		}
		if !e.watched() || !w.caughtUp(e) {
			s.markPending(p)
		}
		if len(e.records) > 0 {
			s.moveToEnd(p)
		}
		if !incremental || e.code != 0 || e.diverging != nil || len(e.records) > 0 || now != p.known {
			p.known, s.reported = now, append(s.reported, p)
			kept = append(kept, *e)
		}
	}
	w.entries = kept
}

// caughtUp reports whether the client has everything that it may read of a partition.
func (w *fetchState) caughtUp(e *entry) bool {
	end := e.bounds.End
	if w.committed {
		end = w.lastStable(e)
	}
	return e.diverging == nil && e.available == 0 && e.ask.FetchOffset >= end
}
