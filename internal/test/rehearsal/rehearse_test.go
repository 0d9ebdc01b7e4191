//go:build synctests

package rehearsal

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/internal/health/rehearsal"
	"github.com/iggykafka/gateway/internal/health/rehearsal/anomaly"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// cutPower loses all that is not synced, and starts the gateway again after an outage.
func (s *scene) cutPower(outage time.Duration) {
	s.gateway.PowerOff(rand.New(rand.NewPCG(1, 1)), 0)
	time.Sleep(outage)
	s.gateway.Start()
}

func TestPowerFailureWithSyncPasses(t *testing.T) {
	// The long outage outlasts a transaction, the group's session and the retries of a request.
	for _, outage := range []time.Duration{time.Second, 3 * time.Minute} {
		play(t, embedded(true), func(s *scene) {
			require.NoError(s.t, s.run("topics create orders"))
			p := s.rehearse("--json")
			s.cutPower(outage)
			s.awaitLog(p, "Recovered")
			p.ctrlC()
			r := p.report(rehearsal.Passed)
			require.Len(s.t, r.Interruptions, 1)
			require.InDelta(s.t, outage.Seconds(), float64(r.LongestPause.Writes), 3, "in virtual time")
			require.Positive(s.t, min(r.Acknowledged, r.Transactions, r.Consumed))
			require.Empty(s.t, r.LeftBehind)
			s.requireOnly("orders")
		})
	}
}

func TestPowerFailureWithoutSyncFails(t *testing.T) {
	play(t, embedded(false), func(s *scene) {
		p := s.rehearse("--duration 5s")
		s.cutPower(time.Second)
		<-p.ended
		require.ErrorContains(s.t, p.err, `"failed"`)
		require.Regexp(s.t, `(?s)Lost +[1-9].*Verdict +FAILED.*\nlost +\d+ +\S+ at partition \d offset \d+ was acknowledged`, p.out.String())
		s.requireOnly()
	})
}

func TestConsumerResumesIfItsOffsetOutlivesTheRecords(t *testing.T) {
	play(t, embedded(false), func(s *scene) {
		p := s.rehearse("--json --duration 3s --wait 30s")
		require.NoError(s.t, s.run("topics create orders")) // This syncs the committed offsets, but no record.
		s.cutPower(time.Second)
		r := p.report(rehearsal.Failed)
		require.Positive(s.t, count(r, anomaly.Lost))
		require.Len(s.t, r.Interruptions, 1)
		require.True(s.t, r.Interruptions[0].Recovered, p.out.String())
	})
}

func TestPromotionOfAReplicaFails(t *testing.T) {
	play(t, embedded(true), func(s *scene) {
		replica := s.Add()
		replica.Config.Replica.Source = []string{s.gateway.Address()}
		replica.Start()
		p := s.rehearse("--json")
		s.Await("the copy", func() bool { return s.run("topics describe "+p.topic()+" -b "+replica.Address()) == nil })
		time.Sleep(3 * time.Second)
		s.Network.Cut(s.gateway.IP, replica.IP) // The replica is certain to lag.
		time.Sleep(time.Second)
		s.gateway.Kill()
		require.NoError(s.t, s.run("migrate promote --to "+replica.Address()))
		s.dns.target.Store(replica)
		s.awaitLog(p, "Recovered")
		p.ctrlC()
		r := p.report(rehearsal.Failed)
		require.Positive(s.t, count(r, anomaly.Lost))
		require.Less(s.t, count(r, anomaly.Lost), r.Acknowledged/2, "the replica has the rest")
		require.Empty(s.t, r.LeftBehind)
	})
}

func TestAnEmptyStoreHasLostEverything(t *testing.T) {
	play(t, embedded(true), func(s *scene) {
		restore := s.gateway.Backup()
		p := s.rehearse("--json --duration 5s --wait 20s")
		restore()
		s.gateway.Start()
		require.Positive(s.t, count(p.report(rehearsal.Failed), anomaly.Lost))
		require.True(s.t, p.logged("no longer has the topic"))
	})
}

func TestFaultsOnIggyPass(t *testing.T) {
	durable := func(c *app.Config) { c.Groups.Coordinator = "durable" }
	for name, fault := range map[string]func(*scene){
		"one of three gateways is killed": func(s *scene) { s.Gateways[2].Kill() },
		"one of three gateways stops":     func(s *scene) { s.Gateways[2].Stop() },
		"the network drops everything": func(s *scene) {
			defer s.Network.Cut(sim.ClientIP, s.gateway.IP)()
			time.Sleep(8 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, sim.Spec{Mode: sim.Active, Gateways: 3, Configure: durable}, func(s *scene) {
				p := s.rehearse("--json")
				fault(s)
				s.awaitLog(p, "Recovered")
				p.ctrlC()
				require.Empty(s.t, p.report(rehearsal.Passed).LeftBehind)
			})
		})
	}
}

// A correct cluster passes, whatever the topic may delete or refuse.
func TestTopicConfigsDoNotChangeTheVerdict(t *testing.T) {
	for configs, warning := range map[string]string{
		"retention.ms=1 --set retention.bytes=1 --set segment.ms=1s": "retention.ms is ignored",
		"cleanup.policy=compact --set segment.ms=1s":                 "",
		"max.message.bytes=600":                                      "refuses large records",
		"max.decompressed.message.bytes=600":                         "",
		"message.timestamp.before.max.ms=2s":                         "",
	} {
		t.Run(configs, func(t *testing.T) {
			play(t, embedded(true), func(s *scene) {
				p := s.rehearse("--json --set " + configs)
				s.cutPower(5 * time.Second)
				s.awaitLog(p, "Recovered")
				p.ctrlC()
				p.report(rehearsal.Passed)
				require.True(s.t, p.logged(warning))
			})
		})
	}
}

func TestNothingBrokenIsUnknown(t *testing.T) {
	// The clients of the longest rehearsal rest for seconds, which is no pause.
	for flags, wait := range map[string]time.Duration{"": time.Second, "--duration 24h": 2 * time.Minute} {
		play(t, embedded(true), func(s *scene) {
			p := s.rehearse("--json " + flags)
			time.Sleep(wait)
			p.ctrlC()
			r := p.report(rehearsal.Unknown)
			require.Contains(s.t, r.Reason, "nothing was interrupted")
			require.True(s.t, r.Complete)
			s.requireOnly()
		})
	}
}

func TestTheEndWaitsForTheCluster(t *testing.T) {
	play(t, embedded(true), func(s *scene) {
		p := s.rehearse("--json --duration 3s")
		s.cutPower(time.Minute)
		p.report(rehearsal.Passed)
		s.requireOnly()
	})
}

func TestAClusterThatStaysDownIsUnknown(t *testing.T) {
	play(t, embedded(true), func(s *scene) {
		p := s.rehearse("--duration 3s --wait 10s")
		s.gateway.Kill()
		<-p.ended
		require.ErrorContains(s.t, p.err, `"unknown"`)
		require.Regexp(s.t, `(?s)Lost +unknown.*UNKNOWN: the cluster did not recover`, p.out.String())
		require.True(s.t, p.logged("topics delete "+p.topic()) && p.logged("groups delete "+p.topic()))
	})
}

func TestCtrlCDuringTheStartCleansUp(t *testing.T) {
	for _, after := range []time.Duration{time.Millisecond, 45 * time.Millisecond, 65 * time.Millisecond, 150 * time.Millisecond} {
		play(t, embedded(true), func(s *scene) {
			p := s.start("rehearse")
			time.Sleep(after)
			p.ctrlC()
			<-p.ended
			require.ErrorContains(s.t, p.err, "interrupted")
			s.requireOnly()
		})
	}
}

func TestPermissions(t *testing.T) {
	spec := sim.Spec{Embedded: true, Configure: func(c *app.Config) {
		c.Groups.Coordinator, c.Authorization.Authorizer, c.Authorization.AllowIfNoACL = "durable", "acls", true
	}}
	const acl = "acls create --resource-pattern-type prefixed "
	for denied, want := range map[string]string{
		"--operation write --topic drill-":            "TOPIC_AUTHORIZATION_FAILED",
		"--operation read --topic drill-":             "TOPIC_AUTHORIZATION_FAILED",
		"--operation read --group drill-":             "GROUP_AUTHORIZATION_FAILED",
		"--operation write --transactional-id drill-": "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
		"--operation delete --group drill-":           "",
	} {
		t.Run(denied, func(t *testing.T) {
			play(t, spec, func(s *scene) {
				require.NoError(s.t, s.run(acl+"--allow-principal ANONYMOUS --operation all --topic drill- --group drill- --transactional-id drill-"))
				require.NoError(s.t, s.run(acl+"--deny-principal ANONYMOUS "+denied))
				// With this timeout, only the refusal can end a start.
				err := s.run("rehearse --prefix drill- --duration 1s --timeout 1h")
				if want != "" {
					require.ErrorContains(s.t, err, want)
					require.ErrorContains(s.t, err, "rehearse ran as")
					s.requireOnly()
				} else {
					require.ErrorContains(s.t, err, `"unknown"`)
				}
			})
		})
	}
}

func TestBadInput(t *testing.T) {
	play(t, embedded(true), func(s *scene) {
		for _, flags := range []string{"--duration 0", "--duration 25h", "--wait 0", "--timeout 0", "--replicas 0", "--set x", "orders"} {
			require.ErrorAs(s.t, s.run("rehearse "+flags), new(cli.UsageError), flags)
		}
		require.ErrorContains(s.t, s.run("rehearse --replicas 3"), "topics.accept_any_replication_factor")
		require.ErrorContains(s.t, s.run("rehearse --prefix a/b"), "INVALID_TOPIC")
		require.ErrorContains(s.t, s.run("rehearse --set no.such.config=1"), "INVALID_CONFIG")
		s.requireOnly()
	})
}
