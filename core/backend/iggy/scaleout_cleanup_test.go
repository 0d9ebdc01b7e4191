package iggy

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
)

// A poll before the new leader's checks would take unsaved messages for the end of the log.
func TestCleanupWaitsUntilAMovedPartitionIsFenced(t *testing.T) {
	t.Parallel()
	for name, cleanUp := range map[string]func(*box){"retention": (*box).retain, "compaction": (*box).compact} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := iggytest.StandIn(t, iggytest.At(iggytest.V08))
			f := newFleet(t, server)
			var delayed atomic.Bool
			a := f.add(1, withDriver(func(d driver.Driver, cfg Config) driver.Driver { return delayedChecks{d, cfg.Stream, &delayed} }))
			b := f.add(2)
			partitions := f.createOn(a, "t", 2, "cleanup.policy", "compact,delete", "retention.ms", "86400000")
			f.balanced(partitions)
			p := b.leads(partitions)[0]
			b.insistOn(p, by(1, 0, "a", "b"))
			server.FillDiskExcept(f.cfg.InternalStream)
			require.ErrorIs(t, b.appendTo(p, by(1, 2, strings.Repeat("x", 10_000)), soon).Err, diskguard.ErrUnsaved)
			server.FreeDisk()
			f.eventually(func() bool { _, ok := b.store.meta.Get(metastore.PartitionKey(metastore.KeyFailedSend, p)); return ok }, "the send is not recorded")

			delayed.Store(true)
			require.NoError(t, b.Leave(f.limited()))
			require.NoError(t, a.Sync(t.Context()))
			cleanUp(a.box)
			delayed.Store(false)
			bounds, err := f.leaderOf(p).store.Bounds(t.Context(), p)
			require.NoError(t, err)
			require.EqualValues(t, 2, bounds.End)
		})
	}
}

// delayedChecks is a server that does not say whether a stream has unsaved messages, while delayed is set.
type delayedChecks struct {
	driver.Driver
	stream  string
	delayed *atomic.Bool
}

func (d delayedChecks) Capabilities() driver.Capabilities {
	caps := d.Driver.Capabilities()
	caps.FailedWrites = d
	return caps
}

func (d delayedChecks) TopicChangeUnsaved(err error) bool {
	return d.Driver.Capabilities().FailedWrites.TopicChangeUnsaved(err)
}

func (d delayedChecks) Unsaved(ctx context.Context, t driver.Topic, partition uint32, known driver.FailedSend) (uint64, bool, error) {
	if t.Stream == d.stream && d.delayed.Load() {
		return 0, false, driver.Unavailable(errors.New("no response"))
	}
	return d.Driver.Capabilities().FailedWrites.Unsaved(ctx, t, partition, known)
}
