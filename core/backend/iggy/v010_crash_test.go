package iggy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

// crashable is a topic with Iggy's defaults, which a crash cuts back to its last clean stop.
type crashable struct {
	*box
	p backend.Partition
}

// createBuffered creates the topic t as a native client does by default.
func (b *box) createBuffered() {
	_, err := b.store.server.EnsureStream(b.Context(), b.cfg.Stream)
	require.NoError(b, err)
	settings := driver.TopicSettings{Partitions: 1, Retention: driver.KeepAll, Durability: driver.DurabilityBuffered}
	require.NoError(b, b.store.server.CreateTopic(b.Context(), driver.Topic{Stream: b.cfg.Stream, Name: "t"}, settings))
}

// newCrashable returns a topic whose first messages survive a crash.
func newCrashable(t *testing.T, server iggytest.Server, saved ...string) crashable {
	n := crashable{box: newBox(t, server, func(c *Config) { c.Durability = durabilityBestEffort })}
	n.createBuffered()
	if real, ok := server.(*iggytest.Process); ok {
		n.server = &cutByKill{Process: real, t: t, files: n.segmentFiles(real)}
	}
	n.write(saved...)
	n.close()
	if saved != nil {
		n.restart()
	}
	n.open()
	n.p, _ = n.lookUp("t")
	return n
}

// segmentFiles returns the pattern of the segments and indexes of t.
func (n crashable) segmentFiles(real *iggytest.Process) string {
	stream, err := n.store.server.EnsureStream(n.Context(), n.cfg.Stream)
	require.NoError(n, err)
	return fmt.Sprintf("%s/streams/%d/topics/0/partitions/0/0*", real.Data(), stream.Id)
}

// cutByKill is a real server whose kill always loses what some files have gained since its last clean stop. The server
// itself saves a topic's messages now and then, so a plain kill would lose them only most of the time.
type cutByKill struct {
	*iggytest.Process
	t     *testing.T
	files string           // a pattern
	saved map[string]int64 // their sizes
}

func (s *cutByKill) Stop() {
	s.Process.Stop()
	s.saved = map[string]int64{}
	for _, file := range s.list() {
		info, err := os.Stat(file)
		require.NoError(s.t, err)
		s.saved[file] = info.Size()
	}
}

func (s *cutByKill) Kill() {
	s.Process.Kill()
	for _, file := range s.list() {
		require.NoError(s.t, os.Truncate(file, s.saved[file]))
	}
}

func (s *cutByKill) list() []string {
	files, err := filepath.Glob(s.files)
	require.NoError(s.t, err)
	require.NotEmpty(s.t, files)
	return files
}

func (n crashable) write(values ...string) {
	client := iggytest.NewNative(n.server, nil)
	defer client.Close()
	for _, v := range values {
		require.NoError(n, client.Send(n.cfg.Stream, "t", 0, v))
	}
}

func (n crashable) restart() {
	n.server.Stop()
	n.server.Start()
}

func (n crashable) crashIggy() {
	n.server.Kill()
	n.server.Start()
}

// await waits until a consumer at an offset gets the values, and returns the log's bounds. That offset must never be
// out of range.
func (n crashable) await(from int64, values ...string) (b backend.Bounds) {
	n.Helper()
	require.EventuallyWithT(n, func(t *assert.CollectT) {
		var got []string
		for at := from; ; {
			batches, bounds, err := n.read(n.p, at, 1<<20)
			assert.NotErrorIs(n, err, backend.ErrOffsetOutOfRange)
			require.NoError(t, err)
			b = bounds
			if at == b.End {
				break
			}
			require.NotEmpty(t, batches)
			for _, r := range backendtest.Records(n, batches) {
				if r.Offset >= at {
					got = append(got, string(r.Value))
				}
			}
			for len(batches) > 0 {
				var batch record.Batch
				batch, batches, err = record.Parse(batches)
				require.NoError(t, err)
				at = batch.LastOffset() + 1
			}
		}
		require.Equal(t, values, got)
	}, soon, 20*time.Millisecond)
	return b
}

func TestSkippedOffsetsAreNotTheEnd(t *testing.T) {
	t.Parallel()
	iggytest.EachAt(t, iggytest.V010, func(t *testing.T, start iggytest.Start) {
		n := newCrashable(t, start(t, iggytest.NoFsync()), "a", "b", "c")
		n.await(0, "a", "b", "c")
		n.close()
		n.write("unseen")
		n.crashIggy()
		n.restart()
		n.open()
		require.Equal(t, backend.Bounds{End: 3}, n.await(0, "a", "b", "c"))
		require.Empty(t, n.problems())
		require.Zero(t, n.store.failedReads.Count()+n.store.logs.Outlived())
		n.write("d")
		require.Greater(t, n.await(3, "d").End, int64(1<<16))
	})
}

func TestEmptyPartitionKeepsItsStartAfterACrash(t *testing.T) {
	t.Parallel()
	iggytest.EachAt(t, iggytest.V010, func(t *testing.T, start iggytest.Start) {
		for _, restartAgain := range []bool{false, true} {
			n := newCrashable(t, start(t, iggytest.NoFsync()))
			n.await(0)
			n.close()
			n.write("unseen")
			n.crashIggy()
			if restartAgain {
				n.restart()
				n.open()
				require.Zero(t, n.await(0))
				n.close()
			}
			n.write("first")
			for range 2 {
				n.reopen()
				require.Zero(t, n.await(0, "first").Start)
				require.Empty(t, n.problems())
			}
			require.Empty(t, n.advice("dropped"))
		}
	})
}

func TestDamagedEndIsNotTakenForSkippedOffsets(t *testing.T) {
	t.Parallel()
	iggytest.EachAt(t, iggytest.V010, func(t *testing.T, start iggytest.Start) {
		n := newCrashable(t, start(t, iggytest.NoFsync()), "a")
		n.close()
		n.write("unseen")
		n.crashIggy()
		n.write("the damaged one")
		n.restart()
		n.server.(iggytest.CorruptibleServer).Corrupt("the damaged one")
		n.open()
		_, b, err := n.read(n.p, 1, 1<<20)
		require.ErrorIs(t, err, backend.ErrUnreadable)
		require.Greater(t, b.End, int64(1<<16))
	})
}

func TestNativeTopicOutlivesACrash(t *testing.T) {
	t.Parallel()
	iggytest.EachAt(t, iggytest.V010, func(t *testing.T, start iggytest.Start) {
		for _, saved := range [][]string{nil, {"a"}, {"a", "b"}} {
			for name, c := range map[string]struct {
				fault func(crashable)
				later []string
			}{
				"same gateway": {fault: crashable.crashIggy},
				"two restarts": {fault: func(n crashable) { n.close(); n.crashIggy(); n.restart(); n.open() }},
				"native write": {fault: func(n crashable) { n.close(); n.crashIggy(); n.write("first"); n.open() }, later: []string{"first"}},
			} {
				t.Run(fmt.Sprintf("%s, %d saved", name, len(saved)), func(t *testing.T) {
					n := newCrashable(t, start(t, iggytest.NoFsync()), saved...)
					kept := int64(len(saved))
					n.write("x", "y")
					n.await(kept, "x", "y")
					c.fault(n)
					n.await(kept, c.later...)
					require.EqualValues(t, 1, n.store.logs.Outlived())
					require.Equal(t, fmt.Sprintf("t/0: the latest loss is within offsets %d to %d", kept, kept+1), n.advice("dropped"))
					for range 2 { // the second time, the journal has to know it
						b := n.await(kept+2, c.later...)
						require.Zero(t, b.Start)
						require.True(t, c.later != nil || b.End == kept+2, "the end stays, but is %d", b.End)
						require.Empty(t, n.problems())
						n.reopen()
					}
					n.write("new")
					n.await(kept+2, append(c.later, "new")...)
					require.Empty(t, n.problems())
					require.Zero(t, n.store.logs.Outlived(), "a loss counts once")
				})
			}
		}
	})
}

func TestSnapshotThatReusesOffsetsIsRefused(t *testing.T) {
	t.Parallel()
	for _, written := range [][]string{{"1"}, {"1", "2"}, {"1", "2", "3"}} {
		t.Run(fmt.Sprint(len(written), " messages"), func(t *testing.T) {
			t.Parallel()
			server := iggytest.StandIn(t, iggytest.At(iggytest.V010))
			n := newCrashable(t, server, "a", "b", "x", "y")
			n.await(2, "x", "y")
			n.close()
			require.NoError(t, server.Lose(n.cfg.Stream, "t", 0, 2))
			n.open()
			require.EqualValues(t, 4, n.await(2).End)
			n.close()
			n.write(written...)
			n.open()
			require.Eventually(t, func() bool { _, _, err := n.read(n.p, 4, 1); return errors.Is(err, backend.ErrStorage) }, soon, 20*time.Millisecond)
			n.reopen()
			lost, err := n.store.AcceptLoss(t.Context(), n.p, "operator")
			require.NoError(t, err)
			require.Equal(t, backend.Loss{From: 2, To: 4, Next: int64(2 + len(written)), MaySkip: true}, lost)
			n.await(2, written...)
			require.Empty(t, n.advice("dropped"))
		})
	}
}

func TestOffsetsReusedBeforeTheFirstPollAreRefused(t *testing.T) {
	t.Parallel()
	for _, written := range [][]string{{"1"}, {"1", "2"}, {"1", "2", "3"}, {"1", "2", "3", "4"}} {
		t.Run(fmt.Sprint(len(written), " messages"), func(t *testing.T) {
			t.Parallel()
			server := iggytest.StandIn(t, iggytest.At(iggytest.V010))
			n := newCrashable(t, server, "a", "b", "x", "y", "z")
			n.await(2, "x", "y", "z")
			n.close()
			require.NoError(t, server.Lose(n.cfg.Stream, "t", 0, 3))
			n.write(written...)
			for range 2 { // the second time, the new messages must not pass for restored ones
				n.reopen()
				_, _, err := n.read(n.p, 2, 1<<20)
				require.ErrorIs(t, err, backend.ErrStorage)
				require.Zero(t, n.store.logs.Outlived())
			}
			lost, err := n.store.AcceptLoss(t.Context(), n.p, "operator")
			require.NoError(t, err)
			require.Equal(t, backend.Loss{From: 2, To: 5, Next: int64(2 + len(written)), MaySkip: true}, lost)
			n.await(2, written...)
		})
	}
}

func TestTransactionKeepsItsOutcomeAfterACrash(t *testing.T) {
	t.Parallel()
	iggytest.EachAt(t, iggytest.V010, func(t *testing.T, start iggytest.Start) {
		for commit, want := range map[bool]string{true: "first", false: "second"} {
			n := newCrashable(t, start(t, iggytest.NoFsync()))
			n.transact(n.p, 0, "k", "first")
			n.close()
			n.restart()
			n.open()
			n.endTransaction(n.p, commit)
			n.killServer()
			require.Eventually(t, func() bool { _, _ = n.store.Bounds(t.Context(), n.p); return n.store.logs.Outlived() == 1 }, soon, 20*time.Millisecond)
			n.transact(n.p, 1, "k", "second")
			n.endTransaction(n.p, !commit)
			require.Equal(t, []string{want}, txntest.Consume(t, n.store, n.p, 1<<20))
			n.killGateway()
			require.Equal(t, []string{want}, txntest.Consume(t, n.store, n.p, 1<<20))
		}
	})
}

func TestClusterRefusesANativeTopicThatHasLostItsEnd(t *testing.T) {
	t.Parallel()
	c := iggytest.FakeClusterAt(t, iggytest.V010)
	b := onCluster(t, c)
	b.createBuffered()
	b.reopen()
	p, _ := b.lookUp("t")
	for range 3 {
		b.sendNative("t")
	}
	require.Len(t, b.visible(p), 3)
	b.close()
	require.NoError(t, c.Storage.Lose(b.cfg.Stream, "t", 0, 1))
	b.open()
	_, err := b.store.Bounds(t.Context(), p)
	require.ErrorIs(t, err, backend.ErrStorage)
}
