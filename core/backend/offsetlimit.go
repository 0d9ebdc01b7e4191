package backend

import "context"

// OffsetLimit matters for a backend whose CommitOffsets can return ErrTooLarge. A transaction's
// offsets are stored only after the transaction has committed, when it is too late to report an
// error to the client. The limit must therefore be checked when the offsets are added to the
// transaction.
type OffsetLimit interface {
	// AdmitOffsets returns ErrTooLarge if CommitOffsets would return it for these commits.
	// It stores nothing. If it returns nil, a later CommitOffsets with a context from
	// [WithAdmittedOffsets] accepts the commits, even if other commits have reached the
	// limit in the meantime. A backend may still reject them if it is far beyond its limit;
	// see [OffsetLimitFor].
	AdmitOffsets(ctx context.Context, group string, commits []Commit) error
}

type admittedKey struct{}

// WithAdmittedOffsets returns a context that tells CommitOffsets that AdmitOffsets has
// accepted the commits. A context value is used because it passes through decorators.
func WithAdmittedOffsets(ctx context.Context) context.Context {
	return context.WithValue(ctx, admittedKey{}, true)
}

// OffsetLimitFor returns the limit that CommitOffsets should apply: twice the usual limit
// if ctx comes from [WithAdmittedOffsets], and the usual limit otherwise. The margin lets
// many open transactions complete while the storage remains bounded.
func OffsetLimitFor(ctx context.Context, usual int64) int64 {
	if ctx.Value(admittedKey{}) != nil {
		return 2 * usual
	}
	return usual
}
