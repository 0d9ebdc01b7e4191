package cli_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestRulesThatMissTheirTargetCauseAWarning(t *testing.T) {
	t.Parallel()
	a, at := newAccount(t), " -b "+gatewaytest.Start(t, gatewaytest.ACLs())
	const deny, remove = "acls create --operation all --deny-principal ", "acls delete --deny-principal "
	for _, step := range []struct{ line, warning string }{
		{deny + "system:shop --topic *", "write User:system:shop"},
		{"acls list --deny-principal system:shop", "write User:system:shop"},
		{remove + "system:shop", "write User:system:shop"},
		{deny + "User:system:shop --topic *", ""},
		{remove + "User:system:shop --topic *", ""},
		{remove + "User:system:shop", "no ACL matches"},
		{deny + "User:* --group *", ""},
		{deny + "team-* --topic a", "the * in User:team-* is no wildcard"},
		{deny + "bob --group team-*", "the * in team-* is no wildcard"},
		{deny + "bob --topic * --group * --resource-pattern-type prefixed", "* is no wildcard with"},
		{deny + "carol --topic *,orders", ""},
		{remove + "carol --topic *", "those for other names stay"},
		{"quotas alter --add producer_byte_rate=1MB --name user=User:bob", "write user=bob"},
		{"quotas alter --add producer_byte_rate=1MB --name user=*", "write --default user"},
		{"quotas alter --add producer_byte_rate=1MB --name user=system:shop", ""},
	} {
		out, notes := a.run(step.line + at + " --json")
		require.True(t, strings.HasPrefix(out, "["), out)
		if step.warning == "" {
			require.Empty(t, notes, step.line)
			continue
		}
		require.Regexp(t, `^kafka-gateway: warning: .*\n$`, notes, step.line)
		require.Contains(t, notes, step.warning, step.line)
	}
}
