package journal

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	logs "go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// slowDisk delays the response to each write, and counts the sends.
type slowDisk struct {
	driver.Storage
	delay, sends atomic.Int64
}

func (d *slowDisk) wait() { time.Sleep(time.Duration(d.delay.Load())) }

func (d *slowDisk) Send(ctx context.Context, t driver.Topic, partition uint32, runs ...*driver.Run) (driver.Receipt, error) {
	d.sends.Add(1)
	defer d.wait()
	return d.Storage.Send(ctx, t, partition, runs...)
}

func (d *slowDisk) CreateTopic(ctx context.Context, t driver.Topic, settings driver.TopicSettings) error {
	defer d.wait()
	return d.Storage.CreateTopic(ctx, t, settings)
}

func (d *slowDisk) DeleteTopic(ctx context.Context, t driver.Topic) error {
	defer d.wait()
	return d.Storage.DeleteTopic(ctx, t)
}

// slowWriteTime is the longest that the lease of the tests is meant for.
const slowWriteTime = testLease / 5

func openOnDisk(t *testing.T, s *fakeServer, change ...func(*Options)) (*Journal, *slowDisk) {
	o, disk := options(), &slowDisk{Storage: s.connect()}
	for _, f := range change {
		f(&o)
	}
	j, err := Open(t.Context(), disk, o)
	require.NoError(t, err)
	return j, disk
}

// The owner goes on acting while the record with its shorter grace is stored, and has no response yet.
func TestGraceChangesSafely(t *testing.T) {
	t.Parallel()
	for writes := range time.Duration(8) {
		synctest.Test(t, func(t *testing.T) {
			s := newFakeServer()
			former, disk := openOnDisk(t, s, peerAt("a:1"), withGrace)
			disk.delay.Store(int64(slowWriteTime))
			time.Sleep(testLease)
			for range 100 {
				time.Sleep(slowWriteTime / 10)
				require.True(t, former.Confirmed())
			}
			active := standBy(t, s.connect(), peerAt("b:1"), withGrace, func(o *Options) { o.Deployment = suspicious{} })
			disk.delay.Store(0)
			time.Sleep(testLease/2 + writes*testGrace/4)
			require.Empty(t, active)

			disk.delay.Store(int64(time.Minute))
			j := <-active
			require.False(t, former.Confirmed())
			require.NoError(t, j.Close())
			_ = former.Close() // it has lost the journal
		})
	}
}

func TestLeaseOutlastsACutOnASlowDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		j, disk := openOnDisk(t, s, withGrace, func(o *Options) { o.FloorRecords = 5 })
		set(t, j, "a", strings.Repeat("v", 2*chunkSize))
		disk.delay.Store(int64(slowWriteTime))
		time.Sleep(2 * time.Minute)
		require.NotContains(t, s.names(), topicName(1))
		require.NoError(t, j.Close())
	})
}

func TestLeaseLapsesOnAHangingDiskButNotOnASlowOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		j, disk := openOnDisk(t, newFakeServer(), withGrace, func(o *Options) { o.Mode = Timed })
		disk.delay.Store(int64(slowWriteTime))
		for range 1000 {
			time.Sleep(slowWriteTime / 10)
			require.NoError(t, j.Lapsed())
		}

		disk.delay.Store(int64(time.Hour))
		time.Sleep(time.Hour / 2)
		require.ErrorIs(t, j.Lapsed(), errStalled)
		require.ErrorIs(t, j.Current(t.Context()), errStalled)

		disk.delay.Store(0)
		time.Sleep(time.Hour / 2)
		time.Sleep(testLease)
		require.NoError(t, j.Lapsed())
		require.NoError(t, j.Close())
	})
}

// stagingDisk takes five writes for a creation.
type stagingDisk struct{ *slowDisk }

func (d stagingDisk) Capabilities() driver.Capabilities {
	caps := d.slowDisk.Capabilities()
	caps.StagedCreation = true
	return caps
}

func (d stagingDisk) CreateTopic(ctx context.Context, t driver.Topic, settings driver.TopicSettings) error {
	for range 4 {
		d.wait()
	}
	return d.slowDisk.CreateTopic(ctx, t, settings)
}

func TestLeaseOutlastsAStagedCreation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, o := newFakeServer(), options()
		disk := stagingDisk{&slowDisk{Storage: s.connect()}}
		withGrace(&o)
		o.FloorRecords = 5
		j, err := Open(t.Context(), disk, o)
		require.NoError(t, err)
		disk.delay.Store(int64(slowWriteTime))
		time.Sleep(testLease)
		for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(slowWriteTime / 10) {
			require.True(t, j.Confirmed())
		}
		require.NotContains(t, s.names(), topicName(1))
		require.NoError(t, j.Close())
	})
}

func TestSlowWritesAreReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		core, logged := logs.New(zapcore.InfoLevel)
		j, disk := openOnDisk(t, s, func(o *Options) { o.StoreSlowWrites, o.Log = true, zap.New(core) })
		stored := func() time.Duration {
			view, err := Read(t.Context(), disk, testStream)
			require.NoError(t, err)
			return SlowWrite(view)
		}
		set(t, j, "a", "1")
		require.Equal(t, map[string]string{"a": "1"}, all(j), "a fast journal stores nothing about itself")
		for _, delay := range []time.Duration{2 * time.Second, 0, time.Second} {
			disk.delay.Store(int64(delay))
			time.Sleep(time.Minute)
			require.Equal(t, delay, SlowWrite(j))
			require.Equal(t, delay, stored())
		}
		require.Equal(t, 2, logged.FilterMessageSnippet("storage is slow").Len())
		require.Equal(t, 1, logged.FilterMessageSnippet("storage is fast again").Len())
		require.NoError(t, j.Close())
		require.Zero(t, stored(), "nobody writes any more")
	})
}

func TestSlowWritesOfACrashedOwnerAreForgotten(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		j, disk := openOnDisk(t, s, func(o *Options) { o.StoreSlowWrites = true })
		disk.delay.Store(int64(time.Second))
		time.Sleep(time.Minute)
		j.drop() // it writes no more
		j.queue.lose(errClosed)
		for _, want := range []time.Duration{time.Second, 0} {
			view, err := Read(t.Context(), disk, testStream)
			require.NoError(t, err)
			require.Equal(t, want, SlowWrite(view))
			time.Sleep(time.Minute)
		}
	})
}

// Keys are set, changed and deleted at every step of several cuts.
func TestCutKeepsConcurrentCommits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		j, disk := openOnDisk(t, s, withGrace, func(o *Options) { o.FloorRecords = 1 })
		disk.delay.Store(int64(slowWriteTime))
		time.Sleep(testLease)
		for i := range 300 {
			require.NoError(t, j.Commit(t.Context(), []Change{{fmt.Sprint(i % 7), fmt.Append(nil, i)}, {Key: fmt.Sprint((i + 3) % 7)}}))
			stored, err := Read(t.Context(), disk, testStream)
			require.NoError(t, err)
			require.Equal(t, maps.Collect(j.Scan("")), maps.Collect(stored.Scan("")))
		}
		require.NotContains(t, s.names(), topicName(1))
		require.NotContains(t, s.names(), topicName(2))
		require.NoError(t, j.Close())
	})
}

// The changes during a cut do not fit into one record.
func TestCutThatCommitsOutrun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		j, disk := openOnDisk(t, s, func(o *Options) { o.FloorRecords = 1 })
		disk.delay.Store(int64(10 * time.Millisecond))
		for !slices.Contains(s.names(), topicName(2)) {
			set(t, j, "small", "x")
			synctest.Wait()
		}
		value := make([]byte, MaxCommit/2)
		for i := range 3 { // the first precedes the copy
			require.NoError(t, j.Commit(t.Context(), []Change{{fmt.Sprint(i), value}}))
		}
		time.Sleep(time.Second)
		require.Equal(t, []string{topicName(2)}, s.names(), "one attempt is enough")
		require.NoError(t, j.Close())
		require.Len(t, reopen(t, s), 4)
	})
}

func TestWritersShareASend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		j, disk := openOnDisk(t, newFakeServer())
		disk.delay.Store(int64(time.Millisecond))
		disk.sends.Store(0)
		var seen []string
		amend := func(writer uuid.UUID, key string) func() {
			return func() {
				assert.NoError(t, j.AmendFor(t.Context(), writer, 10, func() []Change {
					seen = append(seen, fmt.Sprint(all(j)))
					return []Change{{key, []byte("amended")}}
				}))
			}
		}
		var work sync.WaitGroup
		first, second := uuid.New(), uuid.New()
		for _, do := range []func(){
			func() { set(t, j, "a", "in flight") }, func() { set(t, j, "b", "committed") }, amend(first, "b"), amend(second, "c"), amend(first, "d"),
		} {
			work.Go(do)
			synctest.Wait()
		}
		work.Wait()
		require.Equal(t, []string{"map[a:in flight]", "map[a:in flight]", "map[a:in flight b:committed c:amended]"}, seen)
		require.EqualValues(t, 3, disk.sends.Load())
		require.NoError(t, j.Close())
	})
}

// The last four writes of a cut take longer than the lease.
func TestLeaseOutlastsTheEndOfABusyCut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		j, disk := openOnDisk(t, s, withGrace, func(o *Options) { o.FloorRecords = 1 })
		disk.delay.Store(int64(testLease / 4))
		time.Sleep(testLease)
		for i := range 100 {
			set(t, j, "a", fmt.Sprint(i))
		}
		require.NotContains(t, s.names(), topicName(1))
		require.NoError(t, j.Close())
	})
}
