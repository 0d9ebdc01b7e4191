package failover

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/security/users"
)

// TestTrustOutlivesKills creates a user, an ACL and a quota, and changes them, with a kill before each check.
func TestTrustOutlivesKills(t *testing.T) { testTrustOutlivesKills(t, realServer) }

func testTrustOutlivesKills(t *testing.T, start iggytest.Start) {
	salt := []byte("some salt of its own")
	salted, err := pbkdf2.Key(sha256.New, "admin-secret", salt, 4096, sha256.Size)
	require.NoError(t, err)
	line := users.FormatLine("admin", security.ScramSHA256, security.NewScramCredential(security.ScramSHA256, salted, salt, 4096))
	file := filepath.Join(t.TempDir(), "users")
	require.NoError(t, os.WriteFile(file, []byte(line+"\n"), 0o600))

	for _, v := range victims {
		t.Run(v.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*timeout)
			defer cancel()
			s := startDirect(t, start(t, iggytest.NoFsync()), "--groups.coordinator=memory",
				"--protocol=SASL_PLAINTEXT", "--sasl.users_file", file, "--sasl.failure_delay=0s",
				"--authorization.authorizer=acls", "--authorization.super_users=User:admin")
			asAdmin := asUser("admin", "admin-secret")
			admin := kadm.NewClient(newClient(t, s.bootstrap(), asAdmin))
			_, err := admin.CreateTopics(ctx, 1, 1, nil, access(0).topic(), access(1).topic())
			require.NoError(t, err)
			for a := range access(2) {
				a.write(ctx, t, admin)
				a.check(ctx, t, admin, s.lone.addr)
				admin = s.killAndReconnect(v, asAdmin)
				a.check(ctx, t, admin, s.lone.addr)
			}
		})
	}
}

func asUser(name, password string) kgo.Opt {
	return kgo.SASL(scram.Auth{User: name, Pass: password}.AsSha256Mechanism())
}

// access is version 0 or 1 of the password, the ACL and the quota of the user alice.
type access int32

var quotaEntity = kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}}

func (a access) other() access    { return 1 - a }
func (a access) password() string { return fmt.Sprint("password-", a) }
func (a access) topic() string    { return fmt.Sprint("topic-", a) }
func (a access) rate() float64    { return float64(1_000_000 + a) }

func (a access) acl() *kadm.ACLBuilder {
	return kadm.NewACLs().Topics(a.topic()).ResourcePatternType(kadm.ACLPatternLiteral).
		Allow("User:alice").AllowHosts("*").Operations(kadm.OpWrite)
}

func (a access) write(ctx context.Context, t *testing.T, admin *kadm.Client) {
	quotas, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: quotaEntity, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: a.rate()}},
	}})
	require.NoError(t, err)
	require.NoError(t, quotas[0].Err)
	altered, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: a.password()}})
	require.NoError(t, err)
	require.NoError(t, altered.Error())
	created, err := admin.CreateACLs(ctx, a.acl())
	require.NoError(t, err)
	require.NoError(t, created[0].Err)
	// The deletion comes last, so that no later change can store it.
	if a > 0 {
		deleted, err := admin.DeleteACLs(ctx, a.other().acl())
		require.NoError(t, err)
		require.Len(t, deleted[0].Deleted, 1)
	}
}

// check requires this version, both in what alice can do on a SASL listener and in what the gateway describes.
func (a access) check(ctx context.Context, t *testing.T, admin *kadm.Client, listener string) {
	alice := newClient(t, []string{listener}, asUser("alice", a.password()), kgo.DisableIdempotentWrite())
	defer alice.Close()
	topics, err := kadm.NewClient(alice).ListTopics(ctx)
	require.NoError(t, err)
	require.Equal(t, []string{a.topic()}, topics.Names())
	require.NoError(t, alice.ProduceSync(ctx, &kgo.Record{Topic: a.topic()}).FirstErr())
	require.ErrorIs(t, alice.ProduceSync(ctx, &kgo.Record{Topic: a.other().topic()}).FirstErr(), kerr.TopicAuthorizationFailed)
	_, err = newClient(t, []string{listener}, asUser("alice", a.other().password())).Request(ctx, kmsg.NewPtrApiVersionsRequest())
	require.ErrorIs(t, err, kerr.SaslAuthenticationFailed)

	acls, err := admin.DescribeACLs(ctx, a.acl())
	require.NoError(t, err)
	require.Len(t, acls[0].Described, 1)
	credentials, err := admin.DescribeUserSCRAMs(ctx, "alice")
	require.NoError(t, err)
	require.EqualValues(t, 4096, credentials["alice"].CredInfos[0].Iterations)
	byName := []kadm.DescribeClientQuotaComponent{{Type: "user", MatchName: new("alice"), MatchType: kmsg.QuotasMatchTypeExact}}
	for strict, filter := range map[bool][]kadm.DescribeClientQuotaComponent{false: nil, true: byName} {
		quotas, err := admin.DescribeClientQuotas(ctx, strict, filter)
		require.NoError(t, err)
		require.Len(t, quotas, 1)
		require.Equal(t, kadm.ClientQuotaValues{{Key: "producer_byte_rate", Value: a.rate()}}, quotas[0].Values)
	}
}
