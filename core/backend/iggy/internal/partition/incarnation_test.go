package partition

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
)

// pinned is the driver.Incarnations of one partition.
type pinned struct{ atomic.Uint64 }

func (p *pinned) Incarnation(driver.Topic, uint32) uint64           { return p.Load() }
func (p *pinned) SetIncarnation(_ driver.Topic, _ uint32, n uint64) { p.Store(n) }

func newPinned(t *testing.T, incarnation uint64, prepare ...func(*fakes)) (*writerFakes, *pinned) {
	var p pinned
	p.Store(incarnation)
	return newWriterFakes(t, 1, append(prepare, capable(func(c *driver.Capabilities) { c.Incarnations = &p }))...), &p
}

func TestIncarnationIsStoredBeforeTheFirstAcknowledgement(t *testing.T) {
	t.Parallel()
	f, _ := newPinned(t, 7, withFences)
	require.Equal(t, storedAt(0), f.append(0, by(1, 0, "a")))
	require.EqualValues(t, 7, f.part(0).StoredNumber(metastore.KeyIncarnation, "incarnation"))
}

func TestIncarnationIsStoredBeforeItIsUsed(t *testing.T) {
	t.Parallel()
	f, used := newPinned(t, 7)
	p := f.part(0)
	handle := func() error {
		return p.loss.HandleRecreation(t.Context(), p.bounds.BeginPoll(), &driver.Recreated{Incarnation: 8})
	}
	require.NoError(t, p.log.PollEnd(t.Context()))
	f.Journal.Fail(backend.ErrUnavailable)
	require.ErrorIs(t, handle(), backend.ErrUnavailable)
	require.EqualValues(t, 7, used.Load())

	f.Journal.Fail(nil)
	require.NoError(t, handle())
	require.EqualValues(t, 8, used.Load())
	require.EqualValues(t, 8, p.StoredNumber(metastore.KeyIncarnation, "incarnation"))
}
