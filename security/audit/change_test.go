package audit

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/security"
)

func TestOnlyRefusedChangesAreLimited(t *testing.T) {
	t.Parallel()
	a, lines, _ := newAudit(t, DefaultConfig())
	for outcome, want := range map[security.Outcome]int{security.ChangeMade: 200, security.ChangeUnknown: 200, security.ChangeRefused: 10} {
		for range 200 {
			a.Changed(alice, kmsg.DeleteTopics, security.Change{ResourceType: "TOPIC", Resource: "a\n", Details: []string{"b\n"}, Outcome: outcome, Errors: []int16{3}})
		}
		logged := lines.FilterField(zap.String("outcome", string(outcome))).All()
		require.Len(t, logged, want)
		require.Equal(t, map[string]any{
			"principal": "User:alice", "api": "DeleteTopics", "resource_type": "TOPIC", "resource": `a\u000a`, "details": []any{`b\u000a`},
			"outcome": string(outcome), "errors": []any{"UNKNOWN_TOPIC_OR_PARTITION"}, "listener": "external", "host": "10.0.0.7", "client_id": "app",
		}, logged[0].ContextMap())
	}
}

func TestOnlyRefusedExportsAreLimited(t *testing.T) {
	t.Parallel()
	a, lines, _ := newAudit(t, DefaultConfig())
	for range 200 {
		a.Exported(alice, 3, "")
		a.Exported(alice, 0, "not named")
	}
	require.Equal(t, 200, lines.FilterMessage("credentials were exported").FilterField(zap.Int("users", 3)).FilterField(zap.String("principal", "User:alice")).Len())
	require.Equal(t, 10, lines.FilterMessage("an export of credentials was refused").FilterField(zap.String("reason", "not named")).Len())
}
