package changes

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// "topics accept-loss" previews with a preferred election, and accepts the loss with an unclean one.
func TestOnlyAnUncleanElectionIsAChange(t *testing.T) {
	const unclean = 1
	for electionType, want := range map[int8]int{preferredElection: 0, unclean: 1} {
		req := &kmsg.ElectLeadersRequest{ElectionType: electionType, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0}}}}
		list, err := Requested(req, func(int64) error { return nil })
		require.NoError(t, err)
		require.Len(t, list.entries, want, "election type %d", electionType)
		require.True(t, Audited(req))
	}
}
