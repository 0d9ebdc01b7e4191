package partition

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// pinned is the driver.Incarnations of one partition.
type pinned struct{ atomic.Uint64 }

func (p *pinned) Incarnation(driver.Topic, uint32) uint64           { return p.Load() }
func (p *pinned) SetIncarnation(_ driver.Topic, _ uint32, n uint64) { p.Store(n) }

func (f *writerFakes) pin(incarnation uint64) *pinned {
	var p pinned
	p.Store(incarnation)
	f.env.caps.Incarnations = &p
	return &p
}

func TestIncarnationIsStoredBeforeTheFirstAcknowledgement(t *testing.T) {
	t.Parallel()
	f := newWriterFakes(t, 1, withFences)
	f.pin(7)
	require.Equal(t, stored(0), f.append(0, by(1, 0, "a")))
	require.EqualValues(t, 7, f.part(0).storedIncarnation())
}

func TestIncarnationIsStoredBeforeItIsUsed(t *testing.T) {
	t.Parallel()
	f := newWriterFakes(t, 1)
	used, p := f.pin(7), f.part(0)
	handle := func() error {
		return p.log.loss.handleRecreation(t.Context(), p.bounds.beginPoll(), &driver.Recreated{Incarnation: 8})
	}
	require.NoError(t, p.log.pollEnd(t.Context()))
	f.journal.Fail(backend.ErrUnavailable)
	require.ErrorIs(t, handle(), backend.ErrUnavailable)
	require.EqualValues(t, 7, used.Load())

	f.journal.Fail(nil)
	require.NoError(t, handle())
	require.EqualValues(t, 8, used.Load())
	require.EqualValues(t, 8, p.storedIncarnation())
}
