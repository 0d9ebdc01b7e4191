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

// OwnershipEntries returns the entries that add keys to [State.OwnedKeys], or remove them.
func OwnershipEntries(keys []string, owned bool) (entries []Entry) {
	for _, key := range keys {
		entries = append(entries, &Problem{Subject: ownPrefix + key, Retrying: owned})
	}
	return entries
}

// own applies an entry of OwnershipEntries, and reports whether it is one.
func (s *State) own(e *Problem) bool {
	key, is := strings.CutPrefix(e.Subject, ownPrefix)
	switch {
	case !is:
	case !e.Retrying:
		delete(s.OwnedKeys, key)
	case s.OwnedKeys == nil:
		s.OwnedKeys = map[string]bool{key: true}
	default:
		s.OwnedKeys[key] = true
	}
	return is
}

// Interject stores entries of OwnershipEntries and NoteEntry for an operator's command. It writes them in the current
// run's generation, without a Claim, and so does not end that run.
func (l *Log) Interject(ctx context.Context, entries ...Entry) (err error) {
	l.producer, err = l.target.NewProducerID(ctx)
	for len(entries) > 0 && err == nil {
		generation := l.State.Generation()
		value, rest := encode(generation, entries, maxRecord)
		_, err = l.write(ctx, value)
		if l.State.Generation() == generation { // otherwise a new claim has made the record void, so write it again
			entries = rest
		}
	}
	return err
}
