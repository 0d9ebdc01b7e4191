package handlertest

import "context"

// Memory turns a function into a fake memory budget for the field Memory of a [handler.Call]. The function is
// called with the size in bytes of each reservation, and the handler gets its error.
type Memory func(bytes int64) error

// Reserve implements [handler.Memory]. It returns m(bytes).
func (m Memory) Reserve(_ context.Context, bytes int64) error { return m(bytes) }

// Buffer implements [handler.Memory]. It returns n new bytes and the error of m(2*n), because the real budget
// also charges twice a buffer's size.
func (m Memory) Buffer(_ context.Context, n int) ([]byte, error) {
	return make([]byte, n), m(2 * int64(n))
}

// Charges is a fake memory budget that grants every reservation, and records the size of each in bytes, in
// order. Put a *Charges into the field Memory of a [handler.Call]. It is not safe for concurrent use.
type Charges []int64

// Reserve implements [handler.Memory]. It appends bytes to c, and never fails.
func (c *Charges) Reserve(_ context.Context, bytes int64) error {
	*c = append(*c, bytes)
	return nil
}

// Buffer implements [handler.Memory]. It returns n new bytes, and records a reservation of 2*n.
func (c *Charges) Buffer(ctx context.Context, n int) ([]byte, error) {
	return make([]byte, n), c.Reserve(ctx, 2*int64(n))
}

// Sum returns the total of all reservations, in bytes.
func (c Charges) Sum() (bytes int64) {
	for _, n := range c {
		bytes += n
	}
	return bytes
}
