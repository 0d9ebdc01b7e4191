package backend

import "context"

// OffsetLimit is an optional capability of a backend whose CommitOffsets can return
// ErrTooLarge. A transaction's offsets are stored after its decision, when a refusal can no
// longer be reported. The limit therefore has to apply when the transaction receives them.
type OffsetLimit interface {
	// AdmitOffsets returns ErrTooLarge if CommitOffsets would. It stores nothing. After nil,
	// CommitOffsets with [WithAdmittedOffsets] accepts the commits, even if others have
	// reached the limit meanwhile. A backend may still refuse them far beyond its limit.
	AdmitOffsets(ctx context.Context, group string, commits []Commit) error
}

type admittedKey struct{}

// WithAdmittedOffsets returns the context for a CommitOffsets of offsets that AdmitOffsets has
// accepted. It is a context value so that it passes through decorators.
func WithAdmittedOffsets(ctx context.Context) context.Context {
	return context.WithValue(ctx, admittedKey{}, true)
}

// OffsetLimitFor returns the limit that CommitOffsets applies: twice the usual one for
// admitted offsets. Many open transactions can then complete, and the store stays bounded.
func OffsetLimitFor(ctx context.Context, usual int64) int64 {
	if ctx.Value(admittedKey{}) != nil {
		return 2 * usual
	}
	return usual
}
