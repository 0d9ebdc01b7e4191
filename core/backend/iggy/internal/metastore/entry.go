package metastore

// Entry returns one value of backend.Entries. The caller must not modify it.
func (s *Store) Entry(kind, name string) ([]byte, bool) { return s.Get(entryKey(kind, name)) }
