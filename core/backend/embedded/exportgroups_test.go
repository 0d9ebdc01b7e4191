package embedded

// GroupsFrom returns the names of one page of EachGroup.
func (s *Store) GroupsFrom(from string) (names []string, err error) {
	page, err := call(s, func() ([]savedGroup, error) { return s.groups.page(from) })
	for _, g := range page {
		names = append(names, g.name)
	}
	return names, err
}

// Starts returns the number of stored log start offsets.
func (s *Store) Starts() (n int) {
	_ = s.meta.scan(plainKey(keyStart), func(_, _ []byte) error { n++; return nil })
	return n
}

// LimitOffsets sets the limit on committed offsets, in bytes. Call it before
// any commit.
func (s *Store) LimitOffsets(bytes int64) {
	s.offsetBudget = newOffsetBudget(bytes)
	s.offsets.budget = s.offsetBudget
}

// OffsetBytes is the size of the committed offsets.
func (s *Store) OffsetBytes() (int64, error) { return s.offsets.countOffsets(nil) }

// BeforeCount makes each recount of the committed offsets call wait first. quit
// is closed when the store closes.
func (s *Store) BeforeCount(wait func(quit <-chan struct{})) {
	s.offsets.counter = func(quit <-chan struct{}) (int64, error) {
		wait(quit)
		return s.offsets.countOffsets(quit)
	}
}

// OffsetsCounted reports whether a recount has finished and none is running.
func (s *Store) OffsetsCounted() bool {
	s.offsetBudget.mu.Lock()
	defer s.offsetBudget.mu.Unlock()
	return s.offsetBudget.counted >= 0 && !s.offsetBudget.counting
}
