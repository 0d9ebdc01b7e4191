package dispatch

import (
	"context"

	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/wire"
)

// bufferCharge is how many bytes are charged for each byte lent; see handler.Memory.
const bufferCharge = 2

// memory is what one call holds: it implements handler.Memory. Each Caller has
// one, and uses it again.
type memory struct {
	lease   *guard.Lease
	pool    *wire.Pool
	lent    loans
	elastic loans // lent through handler.ElasticMemory
	ranges  []attached
}

var _ handler.ElasticMemory = (*memory)(nil)

func (m *memory) Reserve(ctx context.Context, bytes int64) error { return m.lease.Reserve(ctx, bytes) }

func (m *memory) Buffer(ctx context.Context, n int) ([]byte, error) {
	if err := m.lease.Reserve(ctx, bufferCharge*int64(n)); err != nil {
		return nil, err
	}
	return m.lent.get(m.pool, n), nil
}

func (m *memory) BufferUpTo(_ context.Context, n int) ([]byte, error) {
	granted := m.lease.ReserveElastic(0, bufferCharge*int64(n))
	return m.elastic.get(m.pool, int(granted/bufferCharge)), nil
}

func (m *memory) TryReserve(_ context.Context, bytes int64) (bool, error) {
	return m.lease.ReserveElastic(bytes, bytes) == bytes, nil
}

func (m *memory) AwaitBuffer(ctx context.Context, n int) ([]byte, error) {
	m.elastic.putAll(m.pool)
	if ok, err := m.lease.AwaitElastic(ctx, bufferCharge*int64(n)); !ok {
		return nil, err
	}
	return m.elastic.get(m.pool, n), nil
}

// takeBack ends the loans. The lease is released by whoever writes the answer.
func (m *memory) takeBack() {
	m.closeRanges()
	m.lent.putAll(m.pool)
	m.elastic.putAll(m.pool)
}

// loans are the pooled buffers that a handler has borrowed.
type loans []*wire.Buffer

func (l *loans) get(pool *wire.Pool, n int) []byte {
	if n == 0 {
		return nil
	}
	b := pool.Get(n)
	*l = append(*l, b)
	return b.B[:n]
}

func (l *loans) putAll(pool *wire.Pool) {
	for _, b := range *l {
		pool.Put(b)
	}
	clear(*l)
	*l = (*l)[:0]
}
