package embedded

import "context"

// LimitSharedLog sets the size from which an append syncs its own segment, and that of the shared
// log. It precedes Start.
func (s *Store) LimitSharedLog(largeAppend, maxBytes int64) {
	s.sharedLogLimits = sharedLogLimits{largeAppend, maxBytes}
}

// Trim runs one round of the shared log's background work.
func (s *Store) Trim() {
	_ = s.whileUp(func() error { s.trimmer.trim(context.Background()); return nil })
}
