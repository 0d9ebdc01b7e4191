package durable_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/internal/health/fullness"
)

const week = 7 * 24 * time.Hour

// filledLedger reports that a fraction of its limit on offsets is used.
type filledLedger struct {
	coordinatortest.Ledger
	used float64
}

func (l *filledLedger) Fullness() fullness.Ratios {
	return fullness.Ratios{fullness.CommittedOffsets: l.used}
}

func TestOffsetsExpireOnlyByChoiceOrForCapacity(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change  func(*coordinator.Config, *filledLedger)
		expires bool
	}{
		"defaults":             {func(*coordinator.Config, *filledLedger) {}, false},
		"below half":           {func(c *coordinator.Config, l *filledLedger) { c.MaxGroups, l.used = 3, 0.49 }, false},
		"a week is set":        {func(c *coordinator.Config, _ *filledLedger) { c.OffsetsRetention = week }, true},
		"half of the groups":   {func(c *coordinator.Config, _ *filledLedger) { c.MaxGroups = 2 }, true},
		"half of their memory": {func(c *coordinator.Config, _ *filledLedger) { c.MemoryBudget = 2 }, true},
		"half of the offsets":  {func(_ *coordinator.Config, l *filledLedger) { l.used = 0.5 }, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg, ledger := coordinator.DefaultConfig(), &filledLedger{}
				test.change(&cfg, ledger)
				ledger.Commit("g", "t", time.Now())
				open(t, cfg, ledger)
				time.Sleep(week - time.Hour)
				require.NotEmpty(t, ledger.Topics("g"))
				time.Sleep(2 * time.Hour)
				require.Equal(t, test.expires, len(ledger.Topics("g")) == 0)
			})
		})
	}
}

func TestLeftoverGroupsCountOnceAMemberJoins(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg, ledger := quick(), &coordinatortest.Ledger{}
		cfg.MaxGroups, cfg.MemoryBudget = 2, 16<<10
		for i := range 100 {
			ledger.Commit(fmt.Sprint("job-", i), "t", time.Now())
		}
		c := open(t, cfg, ledger)
		require.Greater(t, c.Count().Bytes, cfg.MemoryBudget)
		stable(t, c, "new", "consumer", subscription(0, "t"))
		stable(t, c, "job-0", "consumer", subscription(0, "t"))
		joined := c.Join(t.Context(), coordinator.JoinRequest{
			Group: "third", SessionTimeout: time.Minute, ProtocolType: "consumer", Protocols: []coordinator.Protocol{{Name: "range"}},
		})
		require.Equal(t, coordinator.CoordinatorNotAvailable, joined.Code)
	})
}

// Clients treat GROUP_ID_NOT_FOUND as fatal.
func TestMembersOfALostGroupRejoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := open(t, quick(), &coordinatortest.Ledger{})
		require.Equal(t, coordinator.UnknownMemberID, c.ConsumerHeartbeat(t.Context(), consumerRequest("m", 3, 1)).Code)
		require.Equal(t, coordinator.UnknownMemberID, c.ShareHeartbeat(t.Context(), shareRequest("m", 3)).Code)
		require.Equal(t, coordinator.UnknownMemberID, c.StreamsHeartbeat(t.Context(), streamsRequest("m", 3)).Code)
	})
}
