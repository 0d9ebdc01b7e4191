package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestRefusalNamesItsKeyOnce(t *testing.T) {
	unenforced := observe.Fact[observe.ACLDifference]{Value: observe.ACLDifference{UnenforcedCount: 1}}
	for remedy, refusal := range map[string]error{
		`choose the groups with replica\.groups$`: assess.CheckVisible(observe.Hidden{Groups: true}),
		`choose the topics with replica\.topics$`: assess.CheckVisible(observe.Hidden{Topics: true}),
		`or use replica\.skip_acls$`:              assess.CheckProtected(unenforced),
	} {
		require.Regexp(t, remedy, withKeysForFlags(refusal.Error()))
	}
}
