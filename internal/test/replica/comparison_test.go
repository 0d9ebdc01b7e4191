//go:build synctests

package replica

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/plugin"
)

// corrupt makes a gateway serve the batch with the value "precious" with a wrong checksum, while the result is set.
func corrupt(g *sim.Gateway) *atomic.Bool {
	damaged := new(atomic.Bool)
	intercept(g, func(ctx context.Context, _ handler.Call, _ kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
		resp, err := next(ctx)
		if fetched, is := resp.(*kmsg.FetchResponse); is && damaged.Load() {
			p := &fetched.Topics[0].Partitions[0]
			p.RecordBatches = bytes.ReplaceAll(p.RecordBatches, []byte("precious"), []byte("previous"))
		}
		return resp, err
	})
	return damaged
}

// compareAgain restarts the replica, and returns its problems after the pass that this begins.
func (s *scene) compareAgain() []replicastatus.Problem {
	s.t.Helper()
	time.Sleep(10 * time.Second) // for a pass that has begun
	now := time.Now()
	time.Sleep(time.Second)
	for _, g := range s.replicas {
		s.restart(g)
	}
	s.awaitStatus(s.replica, "the comparison", func(status replicastatus.Status) bool { return status.RecordsCompared.After(now) })
	return s.awaitCopied(s.replica).Problems
}

func (s *scene) copyPrecious() {
	s.write(s.source, "orders", 0, slices.Insert(slices.Repeat([]string{"other"}, 22), 2, "precious")...)
	s.start(s.replica)
	s.awaitCopied(s.replica)
}

func TestCorruptBatchOfAMirrorIsReportedAndSaved(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		damaged := corrupt(s.replica)
		s.copyPrecious()
		damaged.Store(true)
		s.restart(s.replica)
		s.awaitError(s.replica, "the copy is damaged")
		out, err := s.run(t.Context(), "migrate status --check"+s.sides())
		require.Error(t, err)
		require.Contains(t, out, "delete the topic on the target to copy it again")

		s.migrate("promote")
		s.write(s.source, "orders", 0, "lost")
		files, output, err := s.save()
		require.NoError(t, err, output)
		require.Equal(t, []string{"0/precious", "0/lost"}, s.saved(files["orders.jsonl"]))
	})
}

func TestStatusGivesTheCommandThatCopiesAgain(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		damaged := corrupt(s.replica)
		s.copyPrecious()
		require.NotContains(t, s.migrate("status"), "topics delete")
		damaged.Store(true)
		s.restart(s.replica)
		s.awaitError(s.replica, "the copy is damaged")
		command := "topics delete --bootstrap " + s.replica.Address() + " --tls=false -- orders"
		require.Contains(t, s.migrate("status --to-tls=false --from-tls=false"), "kafka-gateway "+command+"\n")

		out, err := s.run(t.Context(), command)
		require.NoError(t, err, out)
		damaged.Store(false)
		require.Empty(t, s.compareAgain())
		s.requireEqual(s.source, s.replica, "orders")
	})
}

func TestUnreadableSourceMakesItsCopyUnknown(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		damaged := corrupt(s.source)
		s.restart(s.source)
		s.copyPrecious()
		damaged.Store(true)
		s.restart(s.replica)
		s.awaitError(s.replica, "its records cannot be compared")
		out, err := s.run(t.Context(), "migrate status --check"+s.sides())
		require.Error(t, err)
		require.Regexp(t, "orders +no +unknown", out)
		damaged.Store(false)
		require.Empty(t, s.awaitCopied(s.replica).Problems)

		damaged.Store(true)
		s.restart(s.replica)
		s.awaitError(s.replica, "its records cannot be compared")
		require.Contains(t, s.migrate("finish --accept stale"), "could not be compared")
	})
}

func (s *scene) secondOffset(g *sim.Gateway, topic string) int64 {
	client := s.Client(kgo.SeedBrokers(g.Address()), kgo.ConsumeTopics(topic))
	defer client.Close()
	client.PollRecords(s.t.Context(), 1)
	return client.PollRecords(s.t.Context(), 1).Records()[0].Offset
}

func TestCompactionOutlastsItsPolicy(t *testing.T) {
	for _, later := range []int{1, 20} { // the check for truncation reads the last 16 records
		for _, side := range []string{"source", "replica"} {
			t.Run(fmt.Sprint(side, later), func(t *testing.T) {
				embedded(t, func(t *testing.T, s *scene) {
					eager, lazy := s.source, s.replica
					if side == "replica" {
						eager, lazy = lazy, eager
					}
					eager.Config.Storage.Compaction.Interval, lazy.Config.Storage.Compaction.Interval = 10*time.Second, time.Hour
					s.restart(s.source)
					s.must(s.source, "topics create prices --set cleanup.policy=compact --set segment.ms=1000 --set min.cleanable.dirty.ratio=0.01")
					s.start(s.replica)
					s.awaitCopied(s.replica)
					s.writeKeyed("prices", "first", "kept")
					s.write(s.source, "prices", 0, "old", "new")
					s.awaitCopied(s.replica)
					for i := range later {
						s.writeKeyed("prices", fmt.Sprint(i), "later")
					}
					time.Sleep(30 * time.Second)
					require.Equal(t, []int64{2, 1}, []int64{s.secondOffset(eager, "prices"), s.secondOffset(lazy, "prices")})

					s.must(s.source, "topics alter prices --set cleanup.policy=delete")
					time.Sleep(10 * time.Second)
					require.Empty(t, s.compareAgain())
					s.migrate("status --check")
					s.migrate("verify")
				})
			})
		}
	}
}

func TestChangedConfigsRaiseNoAlarm(t *testing.T) {
	eachReplica(t, func(t *testing.T, s *scene) {
		for _, g := range s.replicas {
			s.start(g)
		}
		for _, configs := range []string{
			"message.timestamp.type=LogAppendTime --set compression.type=gzip --set cleanup.policy=compact,delete",
			"message.timestamp.type=CreateTime --set compression.type=uncompressed --set cleanup.policy=delete --set delete.retention.ms=1",
			"max.message.bytes=70 --set message.timestamp.before.max.ms=1 --set retention.ms=60000 --set segment.ms=1000",
		} {
			s.write(s.source, "orders", 0, "one", "two")
			s.must(s.source, "topics alter orders --set "+configs)
			s.awaitCopied(s.replica)
			require.Empty(t, s.compareAgain(), configs)
		}
	})
}
