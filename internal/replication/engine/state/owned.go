package state

import "context"

// ownership is the entry that says whether a replica owns an ACL, a quota, a user or a config of the target. A replica
// owns what it has copied or taken over, and leaves the target's other items alone.
type ownership struct {
	key   string // identifies the item
	owned bool
}

// OwnershipEntries returns the entries that add keys to [State.OwnedKeys], or remove them.
func OwnershipEntries(keys []string, owned bool) (entries []Entry) {
	for _, key := range keys {
		entries = append(entries, &ownership{key: key, owned: owned})
	}
	return entries
}

func (e *ownership) apply(s *State, _ position) error {
	switch {
	case !e.owned:
		delete(s.OwnedKeys, e.key)
	case s.OwnedKeys == nil:
		s.OwnedKeys = map[string]bool{e.key: true}
	default:
		s.OwnedKeys[e.key] = true
	}
	return nil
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
