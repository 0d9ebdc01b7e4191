package admintest

import "github.com/iggykafka/gateway/core/backend"

// Backend returns s as a backend for a handler. The methods that s lacks panic.
func (s *Topics) Backend() backend.Backend {
	return backend.Complete(struct {
		*Topics
		missing
	}{Topics: s})
}

// Backend is like [Topics.Backend].
func (s *Logs) Backend() backend.Backend {
	return backend.Complete(struct {
		*Logs
		missing
	}{Logs: s})
}

// missing embeds a nil store two levels down, so that the methods of a fake beside it take precedence.
type (
	missing  struct{ nilStore }
	nilStore struct{ backend.Basic }
)
