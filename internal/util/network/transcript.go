package network

import (
	"context"
	"io"
)

type transcriptKey struct{}

// WithTranscript returns a context that asks a command's client to describe its exchanges with a server in w.
// The client must leave out secrets and records.
func WithTranscript(ctx context.Context, w io.Writer) context.Context {
	return context.WithValue(ctx, transcriptKey{}, w)
}

// TranscriptOf returns the writer of WithTranscript, or nil.
func TranscriptOf(ctx context.Context) io.Writer {
	w, _ := ctx.Value(transcriptKey{}).(io.Writer)
	return w
}
