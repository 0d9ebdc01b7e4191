//go:build synctests

package replica

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/plugin"
)

// commit sets the offset of some groups in the first partition of a topic.
func (s *scene) commit(g *sim.Gateway, topic string, offset int64, groups ...string) {
	s.t.Helper()
	client := s.Client(kgo.SeedBrokers(g.Address()))
	defer client.Close()
	for _, group := range groups {
		require.NoError(s.t, kadm.NewClient(client).CommitAllOffsets(s.t.Context(), group, kadm.OffsetsList{{Topic: topic, At: offset, LeaderEpoch: -1}}.Offsets()))
	}
}

// committed returns -1 if the group has no offset.
func (s *scene) committed(g *sim.Gateway, topic, group string) int64 {
	s.t.Helper()
	client := s.Client(kgo.SeedBrokers(g.Address()))
	defer client.Close()
	offsets, err := kadm.NewClient(client).FetchOffsets(s.t.Context(), group)
	require.NoError(s.t, err)
	if o, exists := offsets.Lookup(topic, 0); exists {
		return o.At
	}
	return -1
}

// problems returns those of the replica, once it has compared everything again.
func (s *scene) problems() string {
	s.t.Helper()
	now := time.Now()
	s.awaitStatus(s.replica, "a comparison", func(status replicastatus.Status) bool { return status.Compared.After(now) })
	client := s.Client(kgo.SeedBrokers(s.replica.Address()))
	defer client.Close()
	status, err := replicastatus.Ask(s.t.Context(), client)
	require.NoError(s.t, err)
	var lines []string
	for _, p := range status.Problems {
		lines = append(lines, p.Subject+": "+p.Message)
	}
	return strings.Join(lines, "\n")
}

// intercept gives a gateway that has not started a middleware for all requests.
func intercept(g *sim.Gateway, around func(context.Context, handler.Call, kmsg.Request, plugin.Next[kmsg.Response]) (kmsg.Response, error)) {
	g.Modules = append(g.Modules, plugin.New("faults", plugin.Concurrent, plugin.ShareGroups, plugin.AroundAll(around)))
	g.Config.Mirror.ExemptPlugins = []string{"faults"}
}

func TestDeletedCommitsAreRemovedButLocalOnesStay(t *testing.T) {
	eachReplica(t, func(t *testing.T, s *scene) {
		s.produce(s.source, "orders", "one")
		s.commit(s.source, "orders", 1, "deleted", "forgetful", "changed")
		s.commit(s.source, "drill", 0, "forgetful")
		for _, g := range s.replicas {
			s.start(g)
		}
		s.awaitCopied(s.replica)
		require.Empty(t, s.problems())
		s.commit(s.replica, "orders", 0, "local", "changed")
		s.must(s.source, "groups delete deleted changed")
		s.must(s.source, "groups forget forgetful --topic orders")
		s.awaitCopied(s.replica)
		for group, want := range map[string]int64{"deleted": -1, "forgetful": -1, "local": 0, "changed": 0} {
			require.Equal(t, want, s.committed(s.replica, "orders", group), group)
		}
		require.Zero(t, s.committed(s.replica, "drill", "forgetful"))
		require.Regexp(t, "^.*group changed for orders; it was not copied.*\n.*group local for orders; it was not copied.*$", s.problems())
		require.NotContains(t, s.migrate("promote"), "no longer has the offset")
	})
}

func TestSeparateRunNamesADeletedCommit(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.replica.Config.Replica.Source = nil
		s.start(s.replica)
		s.commit(s.source, "orders", 0, "deleted")
		s.migrate("run --offsets same")
		s.must(s.source, "groups delete deleted")
		for _, command := range []string{"run", "status", "finish"} {
			require.Contains(t, s.migrate(command), "does not have: the commit of the group deleted for orders", command)
		}
		require.Zero(t, s.committed(s.replica, "orders", "deleted"))
	})
}

func TestOperatorsChangesAreRepairedOrReported(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.must(s.source, "topics alter orders drill --set retention.ms=100000000 --set segment.ms=100000000")
		s.start(s.replica)
		s.awaitCopied(s.replica)
		s.must(s.replica, "topics alter orders --set retention.ms=200000000 --set segment.ms=5000000 --set max.message.bytes=777777")
		s.must(s.replica, "topics alter drill --partitions 4")
		s.must(s.replica, "topics create own")
		s.must(s.source, "topics alter orders drill --set retention.ms=90000000")
		s.restart(s.replica)
		problems := s.problems()
		for _, want := range []string{
			"retention.ms=90000000 of the topic orders differs on the target; the target keeps records for longer",
			"max.message.bytes=777777 of the topic orders; it was not copied", "the topic own; it was not copied", "it has 4 partitions there, not 3",
		} {
			require.Contains(t, problems, want)
			require.Contains(t, s.migrate("status"), want)
		}
		require.Len(t, strings.Split(problems, "\n"), 4)
		require.Contains(t, s.must(s.replica, "topics describe drill --json"), "90000000")
		s.migrate("finish")
		configs := s.must(s.replica, "topics describe orders --json")
		for value, want := range map[string]bool{"200000000": true, "777777": true, "100000000": true, "5000000": false} {
			require.Equal(t, want, strings.Contains(configs, value), value)
		}
	})
}

func TestChangedCopyIsNotRemoved(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.must(s.source, "topics alter orders drill --set segment.ms=100000000")
		s.start(s.replica)
		s.awaitCopied(s.replica)
		heal := s.Network.Cut(s.source.IP, s.replica.IP)
		s.must(s.replica, "topics alter orders --set segment.ms=5000000")
		s.must(s.source, "topics alter orders drill --unset segment.ms")
		heal()
		require.Regexp(t, "^.*segment.ms=5000000 of the topic orders; it was changed on the target.*$", s.problems())
		require.NotContains(t, s.must(s.replica, "topics describe drill --json"), "100000000")
	})
}

func TestHoleInAMirrorIsFound(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		embedded(t, func(t *testing.T, s *scene) {
			var damaged atomic.Bool // the batch at offset 0 is gone, as after storage repair
			intercept(s.replica, func(ctx context.Context, _ handler.Call, _ kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
				resp, err := next(ctx)
				if fetched, is := resp.(*kmsg.FetchResponse); is && damaged.Load() {
					p := &fetched.Topics[0].Partitions[0]
					if b, rest, err := record.Parse(p.RecordBatches); err == nil && strings.Contains(string(b.Bytes), "precious") {
						p.RecordBatches = append(mirror.AppendGap(nil, 0, 1), rest...)
					}
				}
				return resp, err
			})
			s.must(s.source, "topics alter orders --set cleanup.policy="+policy)
			s.writeKeyed("orders", "only", "precious")
			s.write(s.source, "orders", 0, slices.Repeat([]string{"later"}, 20)...)
			s.start(s.replica)
			s.awaitCopied(s.replica)
			now := time.Now()
			time.Sleep(time.Second)
			s.restart(s.replica)
			require.Empty(t, s.awaitStatus(s.replica, "the comparison", func(status replicastatus.Status) bool { return status.RecordsCompared.After(now) }).Problems)

			damaged.Store(true)
			s.restart(s.replica)
			s.awaitError(s.replica, "the target lacks")
			_, err := s.run(t.Context(), "migrate status --check"+s.sides())
			require.Error(t, err)
			damaged.Store(false)
			s.must(s.replica, "topics delete orders")
			require.Empty(t, s.awaitCopied(s.replica).Problems)
		})
	}
}

// writeKeyed writes to the first partition of a topic of the source.
func (s *scene) writeKeyed(topic, key, value string) {
	client := s.Client(kgo.SeedBrokers(s.source.Address()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	require.NoError(s.t, client.ProduceSync(s.t.Context(), &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}).FirstErr())
}

func TestOnlyNamedThingsAreLeftOut(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.must(s.source, "topics create __debezium-heartbeat __amazon_msk_canary")
		s.write(s.source, "__debezium-heartbeat", 0, "copied")
		s.replica.Config.Replica.ExcludeTopics = []string{"drill"}
		s.start(s.replica)
		status := s.awaitCopied(s.replica)
		require.Empty(t, status.Problems)
		require.Equal(t, []string{"the topic __amazon_msk_canary", "the topic drill"}, status.LeftOut)
		s.requireEqual(s.source, s.replica, "__debezium-heartbeat")
		for _, command := range []string{"status", "verify", "promote"} {
			require.Contains(t, s.migrate(command), "left out: the topic __amazon_msk_canary and the topic drill", command)
		}
		s.write(s.source, "__debezium-heartbeat", 0, "lost")
		files, output, err := s.save()
		require.NoError(t, err, output)
		require.Equal(t, []string{"0/lost"}, s.saved(files["__debezium-heartbeat.jsonl"]))
	})
}

func TestPurgedRecordsAreALossOnlyIfAGroupHadNotReadThem(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.must(s.source, "topics create repartition --set retention.ms=-1")
		s.start(s.replica)
		s.awaitCopied(s.replica)
		s.replica.Stop()
		for topic, read := range map[string]int64{"repartition": 2, "drill": 2, "orders": 1} {
			s.write(s.source, topic, 0, "one", "two")
			s.commit(s.source, topic, read, "streams")
			s.must(s.source, "topics trim "+topic+" --partitions 0 --before 2")
		}
		for range 2 {
			s.restart(s.replica)
			s.awaitCopied(s.replica)
			require.Equal(t, "orders/0: the source deleted 2 offsets before they were copied", s.problems())
		}
	})
}

func TestRecordsDoNotWaitForCommits(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		var waiting atomic.Int64
		resume := make(chan struct{})
		intercept(s.replica, func(ctx context.Context, _ handler.Call, req kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
			if req.Key() == kmsg.OffsetCommit.Int16() {
				waiting.Add(1)
				select {
				case <-resume:
				case <-ctx.Done():
				}
			}
			return next(ctx)
		})
		var groups []string
		for i := range 80 {
			groups = append(groups, fmt.Sprint("group-", i))
		}
		s.commit(s.source, "orders", 0, groups...)
		s.start(s.replica)
		s.Await("a commit", func() bool { return waiting.Load() > 0 })
		s.produce(s.source, "orders", "meanwhile")
		s.Await("the records", func() bool { return len(s.records(s.replica, "orders")) == 3 })
		require.EqualValues(t, 11, waiting.Load(), "the first commits are in flight together, and none has ended")
		close(resume)
		s.awaitCopied(s.replica)
		require.Zero(t, s.committed(s.replica, "orders", "group-79"))
	})
}

func TestConfigsThatWereHiddenAreComparedBeforeAllIsGreen(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		var hidden atomic.Bool
		intercept(s.source, func(ctx context.Context, _ handler.Call, _ kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
			resp, err := next(ctx)
			if described, is := resp.(*kmsg.DescribeConfigsResponse); is && hidden.Load() {
				for i, r := range described.Resources {
					if r.ResourceName == "orders" {
						described.Resources[i].ErrorCode, described.Resources[i].Configs = kerr.TopicAuthorizationFailed.Code, nil
					}
				}
			}
			return resp, err
		})
		s.restart(s.source)
		s.start(s.replica)
		s.awaitCopied(s.replica)
		s.must(s.source, "topics alter orders --set retention.ms=123456789")
		hidden.Store(true)
		s.awaitError(s.replica, "DESCRIBE_CONFIGS")
		s.problems() // so that the next comparison is not due
		require.NotContains(t, s.must(s.replica, "topics describe orders"), "123456789")
		hidden.Store(false)
		s.awaitState(s.replica, replicastatus.Following)
		require.Contains(t, s.must(s.replica, "topics describe orders"), "123456789")
	})
}
