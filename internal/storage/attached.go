package storage

import "context"

// This file defines the capability of a backend to store an entry in the same write as committed offsets. The
// completion of a transaction then needs no sync of its own.

// AttachedEntry is a change of backend.Entries that goes with one call of backend.Offsets.CommitOffsets.
type AttachedEntry struct {
	Kind, Name string
	Value      []byte
	// Stored is set by a backend that has stored the entry and the offsets atomically. Otherwise the caller must
	// store the entry itself. If CommitOffsets fails, the entry's outcome is as unknown as that of the offsets.
	Stored bool
}

type attachedKey struct{}

// WithAttachedEntry returns a context for one call of CommitOffsets on a backend with fastpath.Paths.AttachedEntries.
func WithAttachedEntry(ctx context.Context, e *AttachedEntry) context.Context {
	return context.WithValue(ctx, attachedKey{}, e)
}

// AttachedEntryOf returns the entry that is attached to a context, or nil.
func AttachedEntryOf(ctx context.Context) *AttachedEntry {
	e, _ := ctx.Value(attachedKey{}).(*AttachedEntry)
	return e
}
