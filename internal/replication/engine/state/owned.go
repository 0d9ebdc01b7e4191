package state

import (
	"context"
	"strings"
)

// ownPrefix begins the subject of a Problem that is no problem, but says whether a replica owns an ACL,
// a quota, a user or a config. No real subject begins with it. The entry has no message, so release
// 0.5.0 reads it as the end of a problem that it does not have. Its snapshots drop these entries, after
// which a replica removes less, and reports more.
const ownPrefix = "\x00"

// Own returns the entries that add keys to [State.Owned], or remove them.
func Own(keys []string, owned bool) (entries []Entry) {
	for _, key := range keys {
		entries = append(entries, &Problem{Subject: ownPrefix + key, Temporary: owned})
	}
	return entries
}

// own applies an entry of Own, and reports whether it is one.
func (s *State) own(e *Problem) bool {
	key, is := strings.CutPrefix(e.Subject, ownPrefix)
	switch {
	case !is:
	case !e.Temporary:
		delete(s.Owned, key)
	case s.Owned == nil:
		s.Owned = map[string]bool{key: true}
	default:
		s.Owned[key] = true
	}
	return is
}

// Interject stores entries of Own and Note for an operator. It needs no Claim, and so does not end the run.
func (l *Log) Interject(ctx context.Context, entries ...Entry) (err error) {
	l.producer, err = l.target.NewProducer(ctx)
	for len(entries) > 0 && err == nil {
		generation := l.State.Generation()
		value, rest := encode(generation, entries, maxRecord)
		if _, err = l.write(ctx, value); l.State.Generation() == generation { // or else a claim has made it void
			entries = rest
		}
	}
	return err
}
