//go:build synctests

package replica

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/plugin"
)

func TestFullReplicaTrimsDiscardsAndIsPromoted(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.replica.Config.Replica.StateTopic = "state"
		s.write(s.source, "orders", 0, "one", "two")
		s.commit(s.source, "orders", 0, "billing")
		s.start(s.replica)
		s.awaitCopied(s.replica)
		s.replica.FillDisk()
		s.restart(s.replica)
		s.must(s.source, "topics create new")
		s.must(s.source, "topics delete drill")
		s.write(s.source, "orders", 0, "three")
		s.commit(s.source, "orders", 3, "billing")
		s.must(s.source, "topics trim orders --partitions 0 --before 3")
		s.awaitError(s.replica, "the disk is full")
		s.problems()
		s.Await("the trim", func() bool {
			resp, err := s.replica.Call(t.Context(), &kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
				{Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -2}}},
			}})
			return err == nil && resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset == 2
		})
		s.migrate("discard drill --state-topic state")
		s.source.Kill()
		require.Regexp(t, "orders +promoted", s.migrate("promote --state-topic state"))
		s.awaitState(s.replica, replicastatus.Promoted)
	})
}

func TestMirrorOfADeletedTopicDoesNotKeepTheReplicaGoing(t *testing.T) {
	for _, command := range []string{"finish", "promote --topics orders"} {
		embedded(t, func(t *testing.T, s *scene) {
			s.start(s.replica)
			s.awaitCopied(s.replica)
			s.must(s.source, "topics delete drill")
			s.problems()
			require.Contains(t, s.migrate(command), "drill: it stays a mirror")
			s.requireEnded()
			s.awaitStatus(s.replica, "the warning", func(status replicastatus.Status) bool { return len(status.Problems) == 1 })
			s.migrate("discard drill")
			s.awaitStatus(s.replica, "its end", func(status replicastatus.Status) bool { return len(status.Problems) == 0 })
		})
	}
}

func TestDrillWithTheLastMirror(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.must(s.source, "topics delete orders")
		s.authorize()
		s.awaitCopied(s.replica)
		s.migrate("promote --topics drill --drill")
		s.restart(s.replica)
		s.must(s.source, "acls create --allow-principal alice --operation read --topic secrets")
		require.Empty(t, s.problems())
		require.Contains(t, s.must(s.replica, "acls list"), "alice")
		s.migrate("promote")
		s.requireEnded()
	})
}

func TestRestoredSourceRollsNothingBackUntilThatIsAccepted(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		const leaver, joiner = " --allow-principal leaver --operation read --topic secrets", " --allow-principal joiner --operation read --topic secrets"
		s.authorize()
		s.write(s.source, "drill", 0, "one", "two")
		s.commit(s.source, "drill", 1, "rewound", "forward")
		s.must(s.source, "acls create"+leaver)
		s.source.Stop()
		restore := s.source.Backup()
		s.start(s.source)
		s.produce(s.source, "orders", "lost")
		s.commit(s.source, "drill", 2, "rewound", "new")
		s.must(s.source, "acls delete"+leaver)
		s.must(s.source, "acls create"+joiner)
		s.awaitCopied(s.replica)
		require.Empty(t, s.problems())
		restore()
		s.start(s.source)
		s.write(s.source, "drill", 0, "three")
		s.commit(s.source, "drill", 3, "forward")
		require := require.New(t)
		requireState := func(acl string, rewound, created int64) {
			require.Regexp("^[^\n]*\n[^\n]*"+acl+"[^\n]*\n$", s.must(s.replica, "acls list"))
			require.Equal([]int64{rewound, created, 3}, []int64{s.committed(s.replica, "drill", "rewound"), s.committed(s.replica, "drill", "new"), s.committed(s.replica, "drill", "forward")})
		}
		for _, step := range []func(){func() {}, func() { s.must(s.replica, "topics delete orders") }, func() { s.restart(s.replica) }} {
			step()
			time.Sleep(time.Minute)
			for _, name := range []string{"leaver", "joiner", "group rewound", "group new"} {
				require.Regexp(name+".*run migrate accept", s.problems())
			}
			requireState("joiner", 2, 2)
		}
		for _, command := range []string{"status --check", "finish"} {
			out, err := s.run(t.Context(), "migrate "+command+s.sides())
			require.Error(err)
			require.Contains(out+err.Error(), "run migrate accept")
		}
		s.migrate("accept")
		s.awaitCopied(s.replica)
		require.Empty(s.problems())
		requireState("leaver", 1, -1)
	})
}

// refuseImports returns a switch that gives the imports of a topic a temporary error. The gateway must not have started.
func refuseImports(g *sim.Gateway, topic string) *atomic.Bool {
	refusing := new(atomic.Bool)
	intercept(g, func(ctx context.Context, _ handler.Call, req kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
		imports, is := req.(*mirror.ImportRequest)
		for i := 0; is && refusing.Load() && i < len(imports.Partitions); i++ {
			if p := &imports.Partitions[i]; strings.Contains(p.Source, "/"+topic+"/") {
				p.TopicID = [16]byte{1}
			}
		}
		return next(ctx)
	})
	return refusing
}

func TestSeparateRunCopiesAccessBeforeItHasCaughtUp(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.replica.Config.Replica.Source = nil
		refuseImports(s.replica, "orders").Store(true)
		s.authorize()
		s.produce(s.source, "orders", "stuck")
		s.background("migrate run --offsets same --follow" + s.sides())
		for _, user := range []string{"alice", "bob"} {
			s.must(s.source, "quotas alter --name user="+user+" --add producer_byte_rate=1MiB")
			s.must(s.source, "acls create --allow-principal "+user+" --operation read --topic secrets")
			time.Sleep(time.Minute)
			require.Contains(t, s.must(s.replica, "quotas list"), user)
			require.Contains(t, s.must(s.replica, "acls list"), user)
		}
		require.Empty(t, s.records(s.replica, "orders"))
	})
}

func TestPromotionEndsARunWhoseSourceWasLostAtItsStart(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		var hanging, asked atomic.Bool
		s.source.Stop()
		intercept(s.source, func(ctx context.Context, _ handler.Call, req kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
			if m, is := req.(*kmsg.MetadataRequest); is && m.Topics == nil && hanging.Load() {
				asked.Store(true)
				<-ctx.Done()
			}
			return next(ctx)
		})
		s.start(s.source)
		s.replica.Config.Replica.Source = nil
		s.start(s.replica)
		s.migrate("run --offsets same")
		hanging.Store(true)
		exited, stop := s.background("migrate run --follow" + s.sides())
		s.Await("the list of topics", asked.Load)
		s.source.Kill()
		s.migrate("promote")
		select {
		case <-exited:
		case <-time.After(time.Hour):
			require.Fail(t, "the run still waits for its source")
		}
		require.NoError(t, stop())
	})
}

func TestPositionsWaitForTheRecords(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		refusing := refuseImports(s.replica, "orders")
		s.must(s.source, "topics create any-name _schemas table --set cleanup.policy=compact")
		s.replica.Config.Replica.PositionTopics = []string{"drill", "_*"}
		s.start(s.replica)
		s.awaitCopied(s.replica)
		refusing.Store(true)
		s.write(s.source, "orders", 0, "data")
		copied := map[string]int{"any-name": 0, "drill": 0, "_schemas": 1, "table": 1}
		for topic := range copied {
			s.writeKeyed(topic, map[bool]string{true: `["file",{"filename":"input"}]`, false: "key"}[topic == "any-name"], "position")
		}
		time.Sleep(time.Minute)
		for topic, want := range copied {
			require.Len(t, s.records(s.replica, topic), want, topic)
		}
		refusing.Store(false)
		s.awaitCopied(s.replica)
		for topic := range copied {
			s.requireEqual(s.source, s.replica, topic)
		}
	})
}

func TestCommitsInABusyPositionTopicAreCopied(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.replica.Config.Replica.PositionTopics = []string{"drill"}
		s.start(s.replica)
		s.awaitCopied(s.replica)
		for offset := range int64(60) {
			s.write(s.source, "drill", 0, "position")
			s.commit(s.source, "drill", offset+1, "billing")
			time.Sleep(500 * time.Millisecond)
		}
		require.Greater(t, s.committed(s.replica, "drill", "billing"), int64(30))
	})
}

func TestWritesToTheOldPrimaryAreReported(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.produce(s.source, "orders", "copied")
		s.start(s.replica)
		s.awaitCopied(s.replica)
		s.source.Kill()
		s.migrate("promote")
		s.produce(s.replica, "orders", "here")
		s.start(s.source)
		time.Sleep(time.Minute)
		require.Empty(t, s.awaitState(s.replica, replicastatus.Promoted).Problems)

		s.write(s.source, "orders", 0, "there")
		require.Equal(t, "orders", s.awaitError(s.replica, "clients may be writing to both").Problems[0].Subject)
		require.Contains(t, s.metrics(s.replica), "kafka_gateway_replica_diverged_topics 1")
		s.source.Stop()
		s.source.Config.Storage.Dir = "/empty"
		s.start(s.source)
		s.awaitState(s.replica, replicastatus.Promoted)
	})
}

func TestRecreatedTopicIsNoLostTail(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.authorize()
		s.write(s.source, "drill", 0, "one", "two")
		s.awaitCopied(s.replica)
		s.must(s.source, "topics delete drill") // before the next snapshot shows that
		s.must(s.source, "topics create drill")
		s.awaitError(s.replica, "recreated")
		s.must(s.source, "acls create --allow-principal joiner --operation read --topic secrets")
		require.NotContains(t, s.problems(), "migrate accept")
		require.Contains(t, s.must(s.replica, "acls list"), "joiner")
	})
}
