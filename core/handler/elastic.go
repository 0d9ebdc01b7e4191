package handler

import "context"

// ElasticMemory is an optional interface of [Memory], for responses that may contain less
// than the client asked for, such as the records of a Fetch. Such responses share at most
// half of the memory budget, so clients that do not read them cannot block other requests.
// A handler must return any error from these methods unchanged, which closes the
// connection.
type ElasticMemory interface {
	// BufferUpTo is like [Memory.Buffer], but does not wait. If memory is scarce, it
	// returns fewer than n bytes, or none.
	BufferUpTo(ctx context.Context, n int) ([]byte, error)
	// TryReserve is like [Memory.Reserve], but does not wait. It reports whether it
	// charged the bytes.
	TryReserve(ctx context.Context, bytes int64) (bool, error)
	// AwaitBuffer releases all buffers and reservations obtained through this interface,
	// and then waits for a buffer of n bytes. It returns a nil buffer if none becomes
	// available in time.
	AwaitBuffer(ctx context.Context, n int) ([]byte, error)
}

// ElasticMemory returns the call's memory for a response that may shrink. If the call's
// Memory does not implement [ElasticMemory], every reservation is made in full.
func (c Call) ElasticMemory() ElasticMemory {
	if m, ok := c.Memory.(ElasticMemory); ok {
		return m
	}
	return inelastic{c}
}

// inelastic implements ElasticMemory with a call's ordinary reservations.
type inelastic struct{ call Call }

func (m inelastic) BufferUpTo(ctx context.Context, n int) ([]byte, error) {
	return m.call.Buffer(ctx, n)
}

func (m inelastic) TryReserve(ctx context.Context, bytes int64) (bool, error) {
	err := m.call.Reserve(ctx, bytes)
	return err == nil, err
}

func (m inelastic) AwaitBuffer(ctx context.Context, n int) ([]byte, error) {
	return m.call.Buffer(ctx, n)
}
