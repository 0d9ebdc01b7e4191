package main

import (
	"os"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestClientLoadsReportTheirCostAndCleanUp(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the CPU time of a server is known only on Linux")
	}
	on := &target{name: embeddedName, pid: os.Getpid()}
	on.addr = gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) {
		c.Authorization.Authorizer, c.Authorization.SuperUsers = "acls", []string{"User:ANONYMOUS"}
	}))
	var d clientsRun
	d.rounds, d.duration = 1, time.Millisecond
	for _, load := range clientLoads {
		rep := newReport(nil, 1)
		require.NoError(t, d.measureLoad(t.Context(), load, 3, []*target{on}, rep), load.name)
		require.NotEmpty(t, rep.rows(), load.name)
		for _, row := range rep.rows() {
			require.Positive(t, row.Median[on.name], row.Figure)
		}
	}

	c, err := on.dial(t.Context())
	require.NoError(t, err)
	defer c.Close()
	groups, err := ask[*kmsg.ListGroupsResponse](c, &kmsg.ListGroupsRequest{Version: 4})
	require.NoError(t, err)
	require.Empty(t, groups.Groups)
	metadata, err := ask[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{Version: 12})
	require.NoError(t, err)
	for _, topic := range metadata.Topics {
		require.NotContains(t, *topic.Topic, "bench")
	}
	require.ErrorIs(t, c.do(createTopicsRequest(1, "no spaces")), kerr.InvalidTopicException, "a refusal does not count as work")
}

func TestLightLoadReportsTheRateThatItReached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := func() error {
			time.Sleep(10 * time.Millisecond)
			return nil
		}
		var d clientsRun
		d.duration = time.Millisecond
		got := map[string]float64{}
		put := func(figure, _ string, value float64) { got[figure] = value }
		_, err := d.measure(t.Context(), &target{}, operation{name: "slow", steps: []step{slow}, perStep: 1, rate: lightRate}, put)
		require.NoError(t, err)
		require.InDelta(t, 100, got["slow, reached"], 1)
	})
}

func TestClientsArguments(t *testing.T) {
	for want, args := range map[string][]string{
		"requires -gateway": {},
		"require -iggy":     {"-gateway", "g", "-servers", "record"},
		"require -baseline": {"-gateway", "g", "-servers", "baseline-embedded"},
		"be positive":       {"-gateway", "g", "-scale", "0"},
		"-scale must be":    {"-gateway", "g", "-scale", "NaN"},
		"is not one of":     {"-only", "nonsense"},
	} {
		require.ErrorContains(t, run(t.Context(), append([]string{clientsCommand}, args...)), want)
	}
}

func TestSmallScaleRunsEachSizeOnce(t *testing.T) {
	load := clientLoad{sizes: []int{50, 5}}
	require.Equal(t, []int{100, 10}, load.scaledSizes(2))
	require.Equal(t, []int{1}, load.scaledSizes(0.02))
}
