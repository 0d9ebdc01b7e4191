//go:build synctests

package replica

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// authorize starts both sides with an authorizer that allows everything until a resource has an ACL.
func (s *scene) authorize() {
	for _, g := range []*sim.Gateway{s.source, s.replica} {
		g.Config.Authorization.Authorizer, g.Config.Authorization.AllowIfNoACL = "acls", true
		s.restart(g)
	}
}

func TestFinishWaitsForTheLastRevocation(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		const acl = " --allow-principal mallory --operation read --topic secrets"
		s.authorize()
		s.must(s.source, "acls create"+acl)
		s.Await("the ACL", func() bool { return strings.Contains(s.must(s.replica, "acls list"), "mallory") })
		s.must(s.source, "acls delete"+acl)
		require.NotContains(t, s.migrate("finish"), "warning")
		require.NotContains(t, s.must(s.replica, "acls list"), "mallory")
	})
}

func TestFinishWarnsIfTheGatewayComparesNothing(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.start(s.replica)
		s.awaitCopied(s.replica)
		s.replica.Config.Replica.Source = []string{s.addEmbedded().Address()}
		s.restart(s.replica)
		require.Contains(t, s.migrate("finish"), "it may lack their last changes")
	})
}

// The source gives its credentials to nobody, so the user could not authenticate after a switch.
func TestStatusAndFinishNameAMissingUser(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		client := s.Client(kgo.SeedBrokers(s.source.Address()))
		defer client.Close()
		altered, err := kadm.NewClient(client).AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
		require.NoError(t, err)
		require.NoError(t, altered.Error())
		s.start(s.replica)
		s.awaitCopied(s.replica)
		for _, command := range []string{"status", "finish"} {
			require.Contains(t, s.migrate(command), "the target lacks the user alice", command)
		}
	})
}

func TestWriteOnAllTopicsDoesNotCoverTheState(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.authorize()
		s.awaitCopied(s.replica)
		s.must(s.replica, "topics create local --partitions 3")
		s.must(s.replica, "acls create --allow-principal ANONYMOUS --operation write --topic *")
		s.must(s.replica, "acls create --allow-principal admin --operation alter --cluster")
		s.produce(s.replica, "local", "allowed")
		client := s.Client(kgo.SeedBrokers(s.replica.Address()))
		defer client.Close()
		err := client.ProduceSync(t.Context(), &kgo.Record{Topic: migrate.DefaultStateTopic, Value: []byte("refused")}).FirstErr()
		require.ErrorIs(t, err, kerr.TopicAuthorizationFailed)
		s.awaitCopied(s.replica)
	})
}

func TestRemediesNameKeys(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.replica.Config.Replica.Groups = []string{"*"} // or the replica would not begin, because the source may hide groups
		s.authorize()
		s.must(s.source, "acls create --allow-principal admin --operation alter --cluster")
		s.Await("the remedy", func() bool {
			out, _ := s.run(t.Context(), "cluster health -b "+s.replica.Address())
			return strings.Contains(out, "replica.skip_acls leaves them out")
		})
		require.Contains(t, s.log.String(), "replica.skip_quotas leaves them out")
	})
}
