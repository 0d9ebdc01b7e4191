//go:build synctests

package replica

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// requireEnded requires that the replica copies nothing, even after a restart and with a source that works.
func (s *scene) requireEnded() {
	s.t.Helper()
	s.awaitState(s.replica, replicastatus.Promoted)
	s.start(s.source)
	s.must(s.source, "topics create later")
	for range 2 {
		time.Sleep(2 * time.Minute)
		s.awaitState(s.replica, replicastatus.Promoted)
		require.NotContains(s.t, s.must(s.replica, "topics list"), "later")
		require.NotContains(s.t, s.metrics(s.replica), "kafka_gateway_migrate_")
		s.restart(s.replica)
	}
	require.Contains(s.t, s.replica.Warnings(), "this gateway was promoted, so it follows nothing")
}

func TestPromotionIsStored(t *testing.T) {
	for name, end := range map[string]func(*scene){
		"promote": func(s *scene) {
			s.source.Kill()
			s.migrate("promote")
		},
		"promote of each topic": func(s *scene) {
			s.migrate("promote --topics drill")
			s.migrate("promote --topics orders")
		},
		"finish": func(s *scene) { s.migrate("finish") },
		"a later run": func(s *scene) {
			s.migrate("promote")
			s.migrate("run")
		},
	} {
		t.Run(name, func(t *testing.T) {
			embedded(t, func(t *testing.T, s *scene) {
				s.produce(s.source, "orders", "one")
				s.start(s.replica)
				s.awaitCopied(s.replica)
				end(s)
				s.requireEnded()
				s.produce(s.replica, "orders", "two")
				require.Len(t, s.records(s.replica, "orders"), 6)
			})
		})
	}
}

func TestPromotionOfAReplicaThatNeverReachedItsSource(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.source.Stop()
		s.start(s.replica)
		require.Contains(t, s.migrate("promote"), "the replica has copied none")
		s.requireEnded()
	})
}

func TestPromotionThatLeavesAMirrorIsNotResumed(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.start(s.replica)
		s.awaitCopied(s.replica)
		// A running consumer has brought a position from the source that lies beyond the mirror's end.
		consumer := s.Client(kgo.SeedBrokers(s.replica.Address()), kgo.ConsumerGroup("ahead"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
		defer consumer.Close()
		s.Await("the group", func() bool { _, generation := consumer.GroupMetadata(); return generation > 0 })
		consumer.CommitOffsetsSync(t.Context(), map[string]map[int32]kgo.EpochOffset{"orders": {0: {Epoch: -1, Offset: 100}}}, nil)
		_, err := s.run(t.Context(), "migrate promote"+s.sides())
		require.Error(t, err)

		s.produce(s.source, "orders", "late")
		s.restart(s.replica)
		time.Sleep(2 * time.Minute)
		require.Equal(t, []string{"orders"}, mirrorsOf(s.awaitError(s.replica, "if migrate promote has failed, repeat it")))
		require.Empty(t, s.records(s.replica, "orders"))
		consumer.Close()
		require.NotContains(t, s.migrate("promote"), "retrying")
		s.awaitError(s.replica, "the former source has records that this gateway lacks")
		s.must(s.source, "topics delete orders")
		s.requireEnded()
	})
}

func TestReplicaResumesForTheMirrorsThatACommandLeaves(t *testing.T) {
	for name, leave := range map[string]func(*scene){
		"promote": func(s *scene) {
			require.Contains(s.t, s.migrate("promote --topics drill"), "the gateway is still a replica, and goes on copying 1 mirror")
		},
		"finish": func(s *scene) {
			out := s.migrate("finish --topics drill")
			require.Contains(s.t, out, "the gateway is still a replica")
			require.NotContains(s.t, out, "not being copied")
		},
		"interrupted finish": func(s *scene) {
			_, stop := s.background("migrate finish --observe 20s" + s.sides())
			s.awaitState(s.replica, replicastatus.Waiting)
			require.Error(s.t, stop())
		},
	} {
		t.Run(name, func(t *testing.T) {
			embedded(t, func(t *testing.T, s *scene) {
				s.start(s.replica)
				s.awaitCopied(s.replica)
				leave(s)
				s.produce(s.source, "orders", "later")
				s.awaitCopied(s.replica)
				s.requireEqual(s.source, s.replica, "orders")
			})
		})
	}
}

func TestReplicaDoesNotInterruptASlowFinish(t *testing.T) {
	for _, flags := range []string{"--observe 2m", "--wait --observe 40s"} {
		embedded(t, func(t *testing.T, s *scene) {
			s.produce(s.source, "orders", "one")
			s.start(s.replica)
			s.awaitCopied(s.replica)
			s.migrate("finish " + flags)
			s.awaitState(s.replica, replicastatus.Promoted)
		})
	}
}

func TestPartialPromotionWarnsThatItEndsASeparateRun(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.replica.Config.Replica.Source = nil
		s.start(s.replica)
		s.migrate("run --offsets same")
		require.Contains(t, s.migrate("promote --topics drill"), "the other mirrors are not being copied")
	})
}

// save returns the files that migrate save has written, by name.
func (s *scene) save() (files map[string]string, output string, err error) {
	directory := filepath.Join(s.t.TempDir(), "lost")
	output, err = s.run(s.t.Context(), "migrate save "+directory+s.sides())
	entries, _ := os.ReadDir(directory)
	files = map[string]string{}
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(directory, entry.Name()))
		require.NoError(s.t, err)
		files[entry.Name()] = string(content)
	}
	return files, output, err
}

// saved returns the partitions and values of a file's records.
func (s *scene) saved(file string) (all []string) {
	for line := range strings.Lines(file) {
		var r struct {
			Partition int
			Value     string
			Binary    []byte `json:"value_base64"`
		}
		require.NoError(s.t, json.Unmarshal([]byte(line), &r))
		all = append(all, fmt.Sprintf("%d/%s%s", r.Partition, r.Value, r.Binary))
	}
	return all
}

func TestSwapAfterADisaster(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.produce(s.source, "orders", "copied")
		s.produce(s.source, "drill", "copied")
		s.must(s.source, "topics create recreated --partitions 3")
		s.produce(s.source, "recreated", "copied")
		s.start(s.replica)
		s.awaitCopied(s.replica)
		heal := s.Network.Cut(s.source.IP, s.replica.IP)
		time.Sleep(time.Minute)
		s.produce(s.source, "orders", "lost")
		s.must(s.source, "topics alter orders --partitions 4")
		s.write(s.source, "orders", 3, "\xff")
		s.must(s.source, "topics delete recreated")
		s.must(s.source, "topics create new recreated")
		s.write(s.source, "new", 0, "new")
		s.write(s.source, "recreated", 0, "again")
		s.migrate("promote")
		s.produce(s.replica, "orders", "after")
		heal()

		s.source.Config.Replica.Source = []string{s.replica.Address()}
		s.restart(s.source)
		s.awaitError(s.source, "run migrate save and then empty its storage")
		files, output, err := s.save()
		require.NoError(t, err, output)
		require.NotContains(t, output, "warning")
		require.Len(t, files, 3)
		require.Equal(t, []string{"0/lost", "1/lost", "2/lost", "3/\xff"}, s.saved(files["orders.jsonl"]))
		require.Contains(t, files["orders.jsonl"], `"key":"key","value":null,"value_base64":"/w==","headers":[{"key":"name","value":"value"}]`)
		require.Equal(t, []string{"0/new"}, s.saved(files["new.jsonl"]))
		require.Contains(t, output, "orders: it had 4 partitions")
		s.write(s.replica, "new", 0, "new") // save has created it
		require.Equal(t, []string{"0/again"}, s.saved(files["recreated.jsonl"]))

		s.source.Stop()
		s.source.Config.Storage.Dir = "/empty"
		s.start(s.source)
		s.awaitCopied(s.source)
		s.requireEqual(s.replica, s.source, "orders")
		s.restart(s.replica) // its configuration still names the other one
		s.awaitState(s.replica, replicastatus.Promoted)
		s.awaitCopied(s.source)
	})
}

func TestSaveFindsRecordsThatReplacedLostOnes(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.produce(s.source, "orders", "kept")
		s.source.Stop()
		restore := s.source.Backup()
		s.start(s.source)
		s.produce(s.source, "orders", "copied")
		s.produce(s.source, "orders", "copied")
		s.start(s.replica)
		s.awaitCopied(s.replica)
		s.source.Stop()
		restore()
		s.migrate("promote")
		s.start(s.source)
		s.write(s.source, "orders", 0, "a", "b", "c")
		s.write(s.source, "orders", 1, "d")
		files, output, err := s.save()
		require.NoError(t, err, output)
		require.Contains(t, output, "all records were compared")
		require.Equal(t, []string{"0/a", "0/b", "0/c", "1/d"}, s.saved(files["orders.jsonl"]))
	})
}

func TestSaveFailsUnlessItHasEverything(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.start(s.replica)
		s.awaitCopied(s.replica)
		s.migrate("promote")
		producer := s.Client(kgo.SeedBrokers(s.source.Address()), kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer producer.Close()
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("aborted")}).FirstErr())
		s.produce(s.source, "orders", "behind")
		other := s.Client(kgo.SeedBrokers(s.source.Address()), kgo.TransactionalID("other"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer other.Close()
		for _, commit := range []kgo.TransactionEndTry{false, true, false} {
			require.NoError(t, other.BeginTransaction())
			require.NoError(t, other.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: fmt.Append(nil, commit)}).FirstErr())
			require.NoError(t, other.EndTransaction(t.Context(), commit))
		}
		time.Sleep(time.Second) // for the last marker
		files, output, err := s.save()
		require.NoError(t, err, output)
		require.Contains(t, output, "a transaction is open")
		require.Equal(t, []string{"0/behind", "0/true", "1/behind", "2/behind"}, s.saved(files["orders.jsonl"]))
		require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryAbort))

		_, err = s.run(t.Context(), "migrate save "+t.TempDir()+s.sides())
		require.ErrorContains(t, err, "does not exist yet")
		s.source, s.replica = s.replica, s.source
		_, _, err = s.save()
		require.ErrorContains(t, err, "no migration has been started")
		s.source, s.replica = s.replica, s.source

		busy := s.Client(kgo.SeedBrokers(s.source.Address()), kgo.ProducerLinger(0))
		defer busy.Close()
		go func() {
			for busy.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr() == nil {
			}
		}()
		_, output, err = s.save()
		require.ErrorContains(t, err, "do not empty the source")
		require.Contains(t, output, "the source still gets records")
	})
}

// The reset tool of Kafka Streams recreates a changelog. The replica then stops copying it, but not the commits.
func TestPromoteNamesARecreatedTopicAsSoonAsACommitHasPassedIt(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.write(s.source, "orders", 0, "one", "two", "three")
		s.write(s.source, "drill", 0, "state of one")
		s.commit(s.source, "orders", 1, "app")
		s.start(s.replica)
		s.awaitCopied(s.replica)

		s.must(s.source, "topics delete drill")
		s.must(s.source, "topics create drill")
		s.write(s.source, "drill", 0, "state of three")
		s.commit(s.source, "orders", 3, "app")
		s.Await("the commit to be copied", func() bool { return s.committed(s.replica, "orders", "app") == 3 })
		s.source.Kill()

		out := s.migrate("promote")
		require.Regexp(t, `(?m)^drill .* deleted or recreated on the source: reset the applications that keep state in it$`, out)
		require.NotRegexp(t, `(?m)^orders .* recreated`, out)
	})
}
