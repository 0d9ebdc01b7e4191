package describeuserscramcredentials

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/security/securitytest"
)

type exportLog []string

func (l *exportLog) Exported(who security.Requester, users int, refusal string) {
	*l = append(*l, fmt.Sprintf("%s %d %s", who.Principal, users, refusal))
}

func TestWhoGetsCredentials(t *testing.T) {
	t.Parallel()
	users, reader := &securitytest.Users{}, security.User("replicator")
	set(t, users, "alice", security.ScramSHA256, 4096)
	policy := mirror.CredentialPolicy{Readers: []string{reader.String(), security.Anonymous.String()}, SuperUsers: []string{"User:admin"}}
	for name, c := range map[string]struct {
		policy   mirror.CredentialPolicy
		who      security.Principal
		protocol string
		loopback bool
		refusal  string
	}{
		"TLS":         {policy, reader, "SASL_SSL", false, ""},
		"certificate": {policy, reader, "SSL", false, ""},
		"loopback":    {policy, reader, "SASL_PLAINTEXT", true, ""},
		"plaintext":   {policy, reader, "SASL_PLAINTEXT", false, "neither TLS nor"},
		"anonymous":   {policy, security.Anonymous, "SSL", true, "not authenticated"},
		"super user":  {policy, security.User("admin"), "SASL_SSL", true, "does not name User:admin"},
		"by default":  {mirror.CredentialPolicy{}, reader, "SASL_SSL", true, "does not name User:replicator"},
	} {
		var log exportLog
		req := ask()
		mirror.AskForExport(req)
		call := handler.Call{MaxFrame: 1 << 20, Principal: c.who, Listener: handler.Listener{Protocol: c.protocol}, Peer: &handler.Peer{Loopback: c.loopback}}
		resp, err := describer{users, exporter{policy: c.policy, audit: &log}}.describe(t.Context(), call, req)
		require.NoError(t, err, name)
		require.Len(t, resp.Results, 1, name)
		export, err := mirror.ExportOf(resp)
		require.NoError(t, err, name)
		require.Equal(t, exportLog{fmt.Sprintf("%s %d %s", c.who, len(export.Users), export.Refusal)}, log, name)
		if c.refusal != "" {
			require.Contains(t, export.Refusal, c.refusal, name)
			require.Equal(t, mirror.Export{Refusal: export.Refusal}, export, name)
			continue
		}
		want, _ := users.ScramCredential("alice", security.ScramSHA256)
		require.Equal(t, mirror.Export{Users: mirror.Users{"alice": {security.ScramSHA256: want}}, SuperUsers: policy.SuperUsers}, export, name)
	}
}

func TestExportIsAuditedWhenItHasNews(t *testing.T) {
	t.Parallel()
	var log exportLog
	users, req := &securitytest.Users{}, ask()
	d := describer{users, exporter{policy: mirror.CredentialPolicy{Readers: []string{"User:replicator"}}, audit: &log}}
	call := handler.Call{MaxFrame: 1 << 20, Principal: security.User("replicator"), Peer: &handler.Peer{Loopback: true}}
	describe := func() *kmsg.DescribeUserSCRAMCredentialsResponse {
		resp, err := d.describe(t.Context(), call, req)
		require.NoError(t, err)
		return resp
	}
	require.Zero(t, describe().UnknownTags.Len(), "it has not asked")
	mirror.AskForExport(req)
	for _, iterations := range []int32{4096, 4096, 8192} {
		set(t, users, "alice", security.ScramSHA256, iterations)
		describe()
	}
	require.Len(t, log, 2)

	call.Access = handlertest.Allowing()
	require.Zero(t, describe().UnknownTags.Len(), "it lacks DESCRIBE on the cluster")
}
