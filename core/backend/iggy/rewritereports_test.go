package iggy

import (
	"context"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// createWithBase returns a partition whose base has the records first@0 and hot@27.
func (b *box) createWithBase(format string) backend.Partition {
	p := b.createRewritten("t", format)
	b.put(p, []byte("v"), "first")
	b.churn(p)
	b.rewrite(p)
	require.Equal(b, "first@0 hot@27", b.keys(p))
	return p
}

func TestMissingBaseIsReportedWithoutAReader(t *testing.T) {
	eachRewritten(t, func(t *testing.T, b *box, format string) {
		p := b.createWithBase(format)
		require.Empty(t, b.advice("refused"))
		require.NoError(t, b.store.server.DeleteTopic(t.Context(), driver.Topic{Stream: b.listed(p).BaseStream(), Name: b.base(p).Name.String()}))
		require.Equal(t, "t/0", b.advice("refused"))
		loss, err := b.store.PendingLoss(t.Context(), p)
		require.NoError(t, err)
		require.Equal(t, backend.Loss{From: 0, To: 28, Unreadable: true}, b.withoutRepairAdvice(loss))

		b.set(p, "segment.bytes", "1048576") // an alter that changes nothing
		_, err = b.store.AcceptLoss(t.Context(), p, "test")
		require.NoError(t, err)
		require.Empty(t, b.advice("refused"))
	})
}

// purge purges the topic "t", and starts the gateway again.
func (b *box) purge(p backend.Partition, native bool) {
	at := b.listed(p).At
	b.reopen() // stores the log end offset
	b.drop()
	operator := iggytest.NewNative(b.server, nil)
	defer operator.Close()
	require.NoError(b, operator.PurgeTopic(at.Stream, at.Name))
	require.Eventually(b, func() bool { // the server purges after it has responded
		polled, err := operator.Poll(at.Stream, at.Name, 0, 0, 1)
		return err == nil && len(polled.Messages) == 0
	}, soon, 10*time.Millisecond)
	b.open()
	if native {
		b.sendNative("t")
	}
}

// requireNote accepts a loss, which must be what was announced.
func (b *box) requireNote(p backend.Partition, from int64, note string) {
	b.Helper()
	pending, err := b.store.PendingLoss(b.Context(), p)
	require.NoError(b, err)
	require.Equal(b, from, pending.From)
	require.Contains(b, pending.Note, note)
	accepted, err := b.store.AcceptLoss(b.Context(), p, "test")
	require.NoError(b, err)
	require.Equal(b, pending, accepted)
}

func TestPendingPurgeSaysThatTheBaseStays(t *testing.T) {
	eachRewritten(t, func(t *testing.T, b *box, format string) {
		p := b.createWithBase(format)
		b.purge(p, false)
		b.set(p, "segment.bytes", "1048576") // an alter that changes nothing
		b.requireNote(p, 28, "before offset 28 stay")
		require.Equal(t, "first@0 hot@27", b.keys(p))
	}, iggytest.V09) // Iggy 0.10 has no purge
}

func TestPendingLossSaysThatKeysAreLost(t *testing.T) {
	t.Parallel()
	iggytest.EachOf(t, []iggytest.Version{iggytest.V09}, func(t *testing.T, start iggytest.Start) {
		b := newBox(t, start(t, iggytest.NoFsync()))
		p := b.createWithBase("record")
		b.purge(p, true)
		b.requireNote(p, 0, "has no value any more")
		require.Equal(t, "@0", b.keys(p))
	})
}

// crampedDriver reports little free disk space.
type crampedDriver struct {
	driver.Driver
	free uint64
}

func (d crampedDriver) Stats(ctx context.Context) (*iggcon.Stats, error) {
	stats, err := d.Driver.Stats(ctx)
	if err == nil {
		stats.FreeDiskSpace = d.free
	}
	return stats, err
}

func TestRewriteWaitsForDiskSpace(t *testing.T) {
	eachRewritten(t, func(t *testing.T, b *box, format string) {
		p := b.createRewritten("t", format)
		b.churn(p)
		b.wrap(func(d driver.Driver) driver.Driver { return crampedDriver{d, 100_000} })
		before, _ := b.stored(b.listed(p))
		c := b.store.newCleaner()
		for range 3 {
			b.store.compact(t.Context(), c)
		}
		after, bases := b.stored(b.listed(p))
		require.Equal(t, before, after, "no filler")
		require.Empty(t, bases)
		require.Contains(t, b.advice("behind"), "only 100000 are left")

		b.wrap(func(d driver.Driver) driver.Driver { return crampedDriver{d, 500_000} })
		b.rewrite(p) // a copy fits, although filler does not
	})
}

// interruptedCopyDriver calls a function before it sends to a base.
type interruptedCopyDriver struct {
	driver.Driver
	interrupt func()
}

func (d interruptedCopyDriver) Send(ctx context.Context, t driver.Topic, p uint32, runs ...*driver.Run) (driver.Receipt, error) {
	if catalog.IsBaseStream(t.Stream) {
		d.interrupt()
	}
	return d.Driver.Send(ctx, t, p, runs...)
}

func TestDeletingATopicDuringItsRewriteIsNoFailure(t *testing.T) {
	eachRewritten(t, func(t *testing.T, b *box, format string) {
		p := b.createRewritten("t", format)
		b.churn(p)
		b.wrap(func(d driver.Driver) driver.Driver {
			return interruptedCopyDriver{d, func() { require.NoError(t, b.store.DeleteTopic(t.Context(), p.Topic)) }}
		})
		core, logs := observer.New(zap.WarnLevel)
		time.Sleep(3 * time.Millisecond)
		b.store.compact(t.Context(), cleaner.New(cleaner.Options{MaxKeys: 100, MaxStateBytes: 1 << 20, Now: b.store.opts.Now, Log: zap.New(core)}))
		require.Empty(t, b.baseStreams())
		require.Empty(t, logs.All())
	})
}
