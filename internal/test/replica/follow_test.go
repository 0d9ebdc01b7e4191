//go:build synctests

package replica

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/plugin"
)

func TestReplicaCopiesAndShowsItsVerdict(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.produce(s.source, "orders", "one")
		admin, commit := kadm.NewClient(s.Client(kgo.SeedBrokers(s.source.Address()))), kadm.Offsets{}
		defer admin.Close()
		commit.AddOffset("orders", 0, 1, -1)
		require.NoError(t, admin.CommitAllOffsets(t.Context(), "billing", commit))
		s.start(s.replica)
		require.Equal(t, []string{"drill", "orders"}, mirrorsOf(s.awaitCopied(s.replica)))
		s.requireEqual(s.source, s.replica, "orders")
		require.Regexp(t, `orders +0 +1 `, s.must(s.replica, "groups describe billing"))

		require.Contains(t, s.metrics(s.replica), `kafka_gateway_replica_state{state="following"} 1`)
		require.Contains(t, s.metrics(s.replica), `kafka_gateway_migrate_lag_records{topic="orders"} 0`)
		_, overview := s.get(s.replica, "/console/")
		require.Contains(t, overview, "it is a replica of "+s.source.Address()+" with 2 mirrors")
		_, page := s.get(s.replica, "/console/replica?sort=lag")
		require.Regexp(t, `(?s)following.*There are none.*<bdi>orders</bdi>`, page)

		require.NotContains(t, s.metrics(s.source), "kafka_gateway_migrate_")
		require.NotContains(t, s.metrics(s.source), "kafka_gateway_replica_")
		for _, path := range []string{"/replicaz", "/console/replica"} {
			code, _ := s.get(s.source, path)
			require.Equal(t, http.StatusNotFound, code, path)
		}
	})
}

// The replica's authorizer allows nothing, its quota next to nothing, and a filter covers one topic.
func TestImportsNeedNoCredentialsButAreAuditedAndGuarded(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.produce(s.source, "orders", strings.Repeat("x", 100_000))
		s.produce(s.source, "drill", "unchecked")
		c := &s.replica.Config
		c.Authorization.Authorizer, c.Quotas.ProducerByteRate = "acls", 1
		s.replica.Modules = []sim.Module{plugin.New("checks", plugin.Filter{
			Topics: []string{"drill"}, Produce: func(context.Context, handler.Call, *plugin.Record) error { return nil },
		})}
		s.start(s.replica)
		s.awaitError(s.replica, "mirror.exempt_plugins")
		require.NotRegexp(t, `records are being imported.*drill`, s.log.String())
		c.Mirror.ExemptPlugins = []string{"checks"}
		s.restart(s.replica)
		s.awaitCopied(s.replica)
		for _, topic := range []string{"orders", "drill"} {
			require.Regexp(t, `audit\trecords are being imported\t.*Gateway:replica.*`+topic, s.log.String())
		}
		require.Regexp(t, `audit\ta change was requested\t.*Gateway:replica.*orders`, s.log.String())

		client := s.Client(kgo.SeedBrokers(s.replica.Address()))
		defer client.Close()
		_, err := replicastatus.Ask(t.Context(), client)
		require.ErrorIs(t, err, kerr.ClusterAuthorizationFailed)
		require.NotContains(t, s.must(s.replica, "topics list"), "orders")
	})
}

func TestOnlyAuthorizedClientsSeeWhichACLsDiffer(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.authorize()
		s.must(s.replica, "acls create --allow-principal mallory --operation read --topic secrets")
		s.awaitStatus(s.replica, "the difference", func(status replicastatus.Status) bool {
			return status.Healthy() && slices.ContainsFunc(status.Problems, func(p replicastatus.Problem) bool { return p.Subject == "ACLs" })
		})
		_, page := s.get(s.replica, "/replicaz")
		require.Contains(t, page, "ACLs")
		require.NotContains(t, page, "mallory")
		_, page = s.get(s.replica, "/console/replica")
		require.Contains(t, page, "this page needs a login")
		require.NotContains(t, page, "mallory")
		client := s.Client(kgo.SeedBrokers(s.replica.Address()))
		defer client.Close()
		status, err := replicastatus.Ask(t.Context(), client)
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(status.Problems), "mallory")
	})
}

func TestLostSourceFailsNeitherTheStartNorReadiness(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		requireReady := func() {
			code, body := s.get(s.replica, "/readyz")
			require.Equal(t, http.StatusOK, code, body)
		}
		s.source.Stop()
		s.start(s.replica)
		s.awaitError(s.replica, "replica.source cannot be used")
		require.Contains(t, s.metrics(s.replica), "kafka_gateway_migrate_errors 1\n")
		requireReady()

		s.start(s.source)
		s.produce(s.source, "orders", "one")
		s.awaitCopied(s.replica)
		require.Contains(t, s.metrics(s.replica), "kafka_gateway_migrate_errors 0\n")
		heal := s.Network.Cut(s.source.IP, s.replica.IP)
		s.awaitError(s.replica, "a minute ago")
		_, page := s.get(s.replica, "/console/replica")
		require.Contains(t, page, "if the source is lost, run migrate promote")
		requireReady()

		s.restart(s.replica)
		require.Equal(t, []string{"drill", "orders"}, mirrorsOf(s.awaitError(s.replica, "replica.source cannot be used")))
		require.Contains(t, s.metrics(s.replica), `kafka_gateway_migrate_lag_seconds{topic="orders"} +Inf`)
		s.requireEqual(s.source, s.replica, "orders")
		heal()
		s.awaitCopied(s.replica)
	})
}

func TestExactlyOneGatewayFollows(t *testing.T) {
	for _, mode := range []sim.Mode{sim.Standby, sim.Active} {
		t.Run(string(mode), func(t *testing.T) {
			sim.Run(t, func(t *testing.T) { oneFollows(t, sim.Spec{Mode: mode, Gateways: 3, Iggy: iggytest.V010}) })
		})
		t.Run(string(mode)+" on a real server", func(t *testing.T) {
			oneFollows(t, sim.Spec{Mode: mode, Gateways: 3, Server: iggytest.Real(t, iggytest.At(iggytest.V010))})
		})
	}
}

func oneFollows(t *testing.T, spec sim.Spec) {
	s := newScene(t, spec)
	followers := func() []*sim.Gateway {
		return slices.DeleteFunc(slices.Clone(s.replicas), func(g *sim.Gateway) bool { return !strings.Contains(s.metrics(g), `replica_state{state="following"}`) })
	}
	for _, g := range s.replicas {
		// No ACL allows the replica's own requests, on whichever gateway they arrive.
		g.Config.Authorization.Authorizer, g.Config.Authorization.SuperUsers = "acls", []string{"User:ANONYMOUS"}
		if g.Start(); spec.Mode == sim.Active {
			s.start(g)
		}
	}
	for round, fail := range []func(*sim.Gateway){(*sim.Gateway).Kill, (*sim.Gateway).Stop, nil} {
		s.produce(s.source, "orders", strings.Repeat("x", round+1))
		s.Await("a follower", func() bool { return len(followers()) > 0 })
		s.replica = followers()[0]
		s.awaitCopied(s.replica)
		s.requireEqual(s.source, s.replica, "orders")
		require.Equal(t, []*sim.Gateway{s.replica}, followers())
		for _, g := range s.replicas {
			if g == s.replica || !g.Running() {
				continue
			}
			require.NotContains(t, s.metrics(g), "kafka_gateway_migrate_")
			if spec.Mode == sim.Active { // it leads a partition, and reports for the controller
				require.Regexp(t, g.String()+`\.audit\trecords are being imported`, s.log.String())
				s.awaitCopied(g)
			}
		}
		if fail != nil {
			fail(s.replica)
		}
	}
	s.source.Kill()
	_, err := s.run(t.Context(), "migrate promote --to "+s.replica.Address())
	require.NoError(t, err)
	s.start(s.source)
	next := s.replicas[slices.IndexFunc(s.replicas, func(g *sim.Gateway) bool { return g != s.replica })]
	next.Start()
	s.replica.Stop()
	s.awaitState(next, replicastatus.Promoted)
	s.produce(next, "orders", "promoted")
}

func TestControllerWithoutTheSettingIsReported(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		s := newScene(t, sim.Spec{Mode: sim.Active, Gateways: 2, Iggy: iggytest.V010})
		s.replica.Config.Replica.Source = nil
		s.start(s.replica)
		s.start(s.replicas[1])
		require.Equal(t, replicastatus.Unknown, s.awaitError(s.replicas[1], "give all gateways the same replica section").State)
	})
}

func TestChangeFromTheSeparateProcess(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		source := s.replica.Config.Replica.Source
		s.replica.Config.Replica.Source = nil
		s.start(s.replica)
		s.produce(s.source, "orders", "one")
		s.migrate("run --offsets same")
		const follow = "migrate run --offsets same --follow"
		exited, stop := s.background(follow + s.sides())
		time.Sleep(time.Minute)

		s.replica.Config.Replica.Source = source
		s.restart(s.replica)
		s.produce(s.source, "orders", "two")
		time.Sleep(5 * time.Minute)
		require.Contains(t, s.metrics(s.replica), `replica_state{state="waiting"}`)
		select {
		case <-exited:
			t.Fatal("the gateway has interrupted the process: ", stop())
		default:
		}
		require.NoError(t, stop())
		s.produce(s.source, "orders", "three")
		s.awaitCopied(s.replica)
		s.requireEqual(s.source, s.replica, "orders")
		require.Contains(t, s.metrics(s.replica), "kafka_gateway_migrate_records_total 3\n")

		// A process that its service manager starts again goes first too, even if it has nothing to copy.
		_, stop = s.background(follow + " --topics none*" + s.sides())
		time.Sleep(5 * time.Minute)
		require.Contains(t, s.metrics(s.replica), `replica_state{state="waiting"}`)
		require.NoError(t, stop())
		s.awaitCopied(s.replica)
	})
}

func TestOwnClusterIsRefused(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.source.Config.Replica.Source = []string{s.source.Address()}
		s.restart(s.source)
		s.awaitError(s.source, "this gateway's own cluster")
		s.produce(s.source, "orders", "it still serves")
		require.NotContains(t, s.must(s.source, "topics list --internal"), "__kafka_gateway_migration")
	})
}

func TestOwnReplicaIsRefused(t *testing.T) {
	for name, follow := range map[string]func(*scene){
		"in the gateway": func(s *scene) {
			s.start(s.replica)
			s.awaitCopied(s.replica)
		},
		"without topics": func(s *scene) {
			s.must(s.source, "topics delete orders drill")
			s.start(s.replica)
			s.awaitCopied(s.replica)
		},
		"by a separate process": func(s *scene) {
			s.replica.Config.Replica.Source = nil
			s.start(s.replica)
			s.migrate("run --offsets same --state-topic __other")
		},
	} {
		t.Run(name, func(t *testing.T) {
			embedded(t, func(t *testing.T, s *scene) {
				follow(s)
				s.source.Config.Replica.Source = []string{s.replica.Address()}
				s.restart(s.source)
				s.awaitError(s.source, "it is a replica of this gateway")
				if s.replica.Config.Replica.Source != nil {
					s.restart(s.replica)
					s.awaitCopied(s.replica)
				}
			})
		})
	}
}

func TestEmptiedSourceIsRefused(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.produce(s.source, "orders", "one")
		s.start(s.replica)
		s.awaitCopied(s.replica)
		s.source.Stop()
		s.source.Config.Storage.Dir = "/empty"
		s.start(s.source)
		s.awaitError(s.replica, "if the source has lost its data, run migrate promote")
		require.Len(t, s.records(s.replica, "orders"), 3)
	})
}
