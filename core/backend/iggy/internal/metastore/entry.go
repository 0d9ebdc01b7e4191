package metastore

import "strings"

// Entry returns one value of backend.Entries. The caller must not modify it.
func (s *Store) Entry(kind, name string) ([]byte, bool) { return s.Get(entryKey(kind, name)) }

// EntryKind returns the kind of the entry that a key holds, if it holds one.
func EntryKind(key string) (kind string, ok bool) {
	if key, ok = strings.CutPrefix(key, KeyEntry); ok {
		kind, _, ok = strings.Cut(key, "\x00")
	}
	return kind, ok
}
